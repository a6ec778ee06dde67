# Commands for people and CI. The lab has more of its own: examples/lab/lab help
.POSIX:
.PHONY: help build demo demo-lab demo-build demo-down image-test bench-failover test soak test-starved test-unsampled test-regressions test-root lint-and-walks test-ignored check check-images small-lab test-lab test-images test-build upgrade-test torture bench lint advisories install dist dist-test clean

lab = examples/lab/lab
target = $${CARGO_TARGET_DIR:-target}
tools = target/tools
with_tools = PATH="$$PWD/$(tools)/bin:$$PATH"
checked_python = benches/race/cost.py benches/race/loops.py benches/race/readme.py benches/race/release.py $$(git ls-files 'src/*.py')
ignored_tests = $(with_tools) cargo nextest run --locked --run-ignored only

help:
	@echo 'make demo        build a highly available Kuboard on eight lab hosts on this machine (root or sudo)'
	@echo '                 OFFICIAL=1 downloads the official archives and the real image, and needs no Go or Maven'
	@echo '                 KUBOARD_IMAGE=NAME:TAG runs an image of the local Docker in place of the stand-in'
	@echo 'make image-test  check the assumptions about Kuboard against KUBOARD_IMAGE'
	@echo 'make demo-down   remove that lab'
	@echo 'cargo test       the quick tests, which need only Rust and a C compiler'
	@echo 'make check       also the cases that have failed before, the tests that need root, and one lab'
	@echo 'make test        the tests that a release must pass, with a fixed seed; see tests/README.md'
	@echo 'make soak        all tests, part by part, with a new seed (many hours)'
	@echo '                 with both, PART=NAME runs a part, and LAB=NAME one lab: see tests/run --list'
	@echo 'make test-starved  hosts with 2 % and 5 % of a core (up to 3 hours)'
	@echo 'make lint        format, clippy, licences and sources of the dependencies, scripts, workflows'
	@echo 'make advisories  known vulnerabilities of the dependencies (downloads the RustSec database)'
	@echo 'make torture     kill `up` and its processes 200 times and check the hosts after each (KILLS=50, KUBOARD_HA_SEED=N)'
	@echo 'make upgrade-test  build a cluster with each released version, and continue with this one'
	@echo 'make bench       compare with a shell script, pyinfra and Ansible (75 min; see benches/README.md)'
	@echo 'make bench-failover  measure how long requests fail after each kind of fault, and in a restore (80 min; see benches/FAILOVER.md)'
	@echo 'make install     install kuboard-ha with cargo'
	@echo 'make dist        build static binaries as archives and Debian packages, in target/dist'
	@echo 'make dist-test   build clusters with them, with the crate, and with cargo install --git'
	@echo 'make clean       remove every lab, its images and its cache'

build:
	cargo build --release --locked

demo:
	@$(lab) demo

demo-lab:
	@$(lab) prepare
	@$(lab) boot --topology eight

demo-build:
	cargo build --locked --bins --examples

demo-down:
	@$(lab) down --lab demo --images

test:
	@names='$(PART)$(LAB)'; if [ -n "$$names" ]; then tests/run $(PART) $(LAB); else tests/run --release; fi

soak:
	@tests/run --soak $(PART) $(LAB)

# The simulations plan so often that optimising them saves time.
test-unsampled:
	KUBOARD_HA_TESTS=full cargo test --locked --no-fail-fast \
	    --config profile.dev.package.kuboard-ha.opt-level=1 --test model
	KUBOARD_HA_TESTS=full cargo test --locked --no-fail-fast --lib --test cli --test host --test lab --test plan_cases
	cargo test --locked --doc

test-regressions: $(tools)/installed
	@$(with_tools) tests/regressions

# The ignored tests without a lab, and the tests of the labs' own code.
test-root: $(tools)/installed
	@$(lab) prepare --tests --packages
	$(ignored_tests)
	cargo test --locked --quiet --test lab

# The walks are 400 rounds of edits on simulated hosts. Nothing here has a deadline, so other tests get the processor first.
lint-and-walks:
	@nice -n 19 $(MAKE) --no-print-directory lint
	KUBOARD_HA_WALKS_BEGIN=broken KUBOARD_HA_MODEL_WALKS=20 KUBOARD_HA_MODEL_ROUNDS=10 \
	    nice -n 19 cargo test --locked --test model any_inventory

# The tests that `cargo test` leaves out. .config/nextest.toml says what runs side by side.
test-ignored: test-lab
	$(ignored_tests) --lib --test '*'

check: small-lab
	cargo test --locked --no-fail-fast
	@$(MAKE) --no-print-directory test-regressions test-root
	@tests/run lifecycle

check-images:
	@$(lab) prepare --with '$(WITH)'

test-lab:
	@$(lab) prepare --tests --packages
	@$(MAKE) --no-print-directory -j 2 test-images test-build

test-images:
	@$(lab) prepare --tests

test-build: $(tools)/installed
	cargo test --locked --no-run --lib --test '*'

# Prepares the labs that need only the extras in WITH.
small-lab:
	@$(lab) prepare --tests --packages
	@$(MAKE) --no-print-directory -j 2 check-images test-build

image-test:
	@tests/run image

test-starved:
	@tests/run starved

upgrade-test:
	@tests/run upgrade

# The report is in target/torture afterwards.
torture:
	@KUBOARD_HA_KILLS=$${KILLS:-200} KUBOARD_HA_CUTS=5 tests/run --soak torture

# Nothing else may run on the machine meanwhile.
bench:
	benches/run

bench-failover:
	@tests/run failover

lint: $(tools)/installed
	cargo fmt --all --check
	cargo clippy --locked --workspace --all-targets -- -D warnings
	cargo clippy --locked --workspace --test lab -- -D warnings
	@# Without the tests, everything is private, so this finds dead code.
	cargo clippy --locked -- -D warnings
	$(with_tools) cargo deny check licenses sources bans
	cd examples/lab/standin && CGO_ENABLED=0 ../lab go vet -trimpath .
	$(with_tools) $(lab) go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.7
	$(with_tools) ruff check --no-cache $(checked_python) tests/lab
	$(with_tools) ty check $(checked_python)
	for file in $$(git ls-files 'src/*.pl'); do perl -c "$$file" || exit; done
	@# Shell texts have these programs between apostrophes.
	! git grep -n "'" -- 'src/*.pl' 'src/*.py'
	@# Scripts with what they source, and the texts that the program runs on hosts.
	$(with_tools) shellcheck -x -a $$(git grep -lE '^#!/(usr/)?bin/(env )?(ba)?sh' -- ':!*.rs' ':!*.j2') $$(git ls-files 'src/*.sh' 'tests/lab/*.sh')

advisories: $(tools)/installed
	$(with_tools) cargo deny check advisories

$(tools)/installed: tests/tools.txt
	@command -v pip3 > /dev/null || $(lab) prepare --tests --packages
	@echo 'installing the programs of tests/tools.txt into $(tools)'
	@rm -rf $(tools)
	@PIP_ROOT_USER_ACTION=ignore pip3 install --quiet --disable-pip-version-check --no-deps --require-hashes --target $(tools) -r tests/tools.txt
	@touch $@

install:
	cargo install --path . --locked

dist:
	@packaging/dist

dist-test:
	@packaging/test
	@packaging/test-source

clean:
	@$(lab) clean

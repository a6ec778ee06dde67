//! Runs the fuzz targets of `fuzz/src/lib.rs` on randomly damaged output of real hosts, files and archives. The seed is
//! printed: `KUBOARD_HA_SEED=N` repeats the inputs, `KUBOARD_HA_FUZZ=N` sets how many there are.

#![expect(
    clippy::unwrap_used,
    clippy::print_stderr,
    reason = "a test fails by panicking and prints statistics"
)]

#[path = "../../fuzz/src/lib.rs"]
#[expect(clippy::expect_used, reason = "a target fails by panicking")]
mod targets;

use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::time::Duration;

use world::cpu::thread_time;
use world::sampling;

/// The most CPU time that one input may take.
const TIME_LIMIT: Duration = Duration::from_secs(10);

/// Text to insert: separators, keywords of the parsers, and numbers at the limits of their types.
const WORDS: [&str; 48] = [
    "\n",
    "\r\n",
    "\0",
    "\u{1}",
    " ",
    "\t",
    ": ",
    "- ",
    "{",
    "}",
    "[",
    "]",
    "\"",
    "'",
    "#",
    "&a ",
    "*a",
    "<<: ",
    "!!int ",
    "%",
    "$(id)",
    "`id`",
    "{{ x }}",
    "../",
    "/",
    "= files\n",
    "= end\n",
    "= probe evidence.units\n",
    "\n unit etcd.service\n",
    "bind: address already in use",
    "no space left on device",
    " ",
    "0",
    "-1",
    "255",
    "65536",
    "4294967296",
    "18446744073709551615",
    "9223372036854775808",
    "1e400",
    "NaN",
    "null",
    "\u{feff}",
    "\u{202e}",
    "ä",
    "|",
    "\nend 0 0 yes\n",
    "\nbusy r1 job/2 17 60\n",
];

#[test]
fn damaged_inventories() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    run("inventory", &files(&[&root.join("inventories"), &root.join("tests/inventory_cases")], "yaml"));
}

#[test]
fn damaged_observations() {
    run("look", &corpus("look"));
}

#[test]
fn damaged_evidence_of_failing_services() {
    run("evidence", &corpus("evidence"));
}

#[test]
fn damaged_saved_facts() {
    let inventory = world::inventory(Path::new("tests/inventories/two-balancers.yaml"));
    let seeds = [world::bare(&inventory), world::running(&inventory)];
    run("facts", &seeds.map(|facts| serde_json::to_vec(&facts).unwrap()));
}

#[test]
fn damaged_archives() {
    run("archive", &archives());
}

#[test]
fn damaged_frames_of_the_resident_shell() {
    run("frames", &corpus("frames"));
}

#[test]
fn damaged_package_lists() {
    run("packages", &[corpus("packages"), files(&[Path::new("fuzz/corpus/packages")], "tar")].concat());
}

/// Runs a target with the seeds, then with damaged seeds.
fn run(name: &str, seeds: &[Vec<u8>]) {
    let target = targets::TARGETS.iter().find(|(known, _)| *known == name).unwrap().1;
    let seed = sampling::seed();
    let inputs = sampling::count("KUBOARD_HA_FUZZ", 40, 400);
    assert!(!seeds.is_empty(), "there are no seeds");

    let mut chance = Chance(seed);
    let mut slowest = Duration::ZERO;
    for index in 0..seeds.len() + inputs {
        let input = seeds.get(index).cloned().unwrap_or_else(|| damaged(seeds, &mut chance));
        let start = thread_time();
        let result = catch_unwind(AssertUnwindSafe(|| target(&input)));
        let used = thread_time().saturating_sub(start);
        slowest = slowest.max(used);
        if result.is_err() || used > TIME_LIMIT {
            let path = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("fuzz-{name}-{index}"));
            std::fs::write(&path, &input).unwrap();
            panic!(
                "{name}: input {index} of KUBOARD_HA_SEED={seed} {} after {:.1} s of CPU time; it is saved in {}",
                if result.is_err() { "failed" } else { "was too slow" },
                used.as_secs_f64(),
                path.display()
            );
        }
    }
    eprintln!("fuzz {name}: the slowest input took {:.2} s of CPU time", slowest.as_secs_f64());
}

/// Repeatable random numbers (splitmix64).
struct Chance(u64);

impl Chance {
    fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// A number below `end`, or 0 if `end` is 0.
    fn below(&mut self, end: usize) -> usize {
        usize::try_from(self.next() % end.max(1) as u64).unwrap()
    }

    /// A range within `length`, usually a short one.
    fn piece(&mut self, length: usize) -> std::ops::Range<usize> {
        let start = self.below(length + 1);
        let most = if self.below(4) == 0 { length } else { 32 };
        start..(start + self.below(most + 1)).min(length)
    }

    fn of<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[self.below(all.len())]
    }
}

/// A random seed with one to eight random changes.
fn damaged(seeds: &[Vec<u8>], chance: &mut Chance) -> Vec<u8> {
    let mut bytes = chance.of(seeds).clone();
    for _ in 0..=chance.below(8) {
        let at = chance.piece(bytes.len());
        match chance.below(8) {
            0 => drop(bytes.drain(at)),
            1 => bytes.truncate(at.start),
            2 => {
                let piece = bytes[at.clone()].to_vec();
                let times = 1 + chance.below(64);
                bytes.splice(at.start..at.start, piece.repeat(times));
            }
            3 => {
                let other = chance.of(seeds);
                let piece = other[chance.piece(other.len())].to_vec();
                bytes.splice(at, piece);
            }
            4 => {
                let word = chance.of(&WORDS);
                bytes.splice(at.start..at.start, word.bytes());
            }
            5 => {
                let word = chance.of(&WORDS);
                bytes.splice(at, word.bytes());
            }
            _ => {
                for byte in &mut bytes[at] {
                    if chance.below(4) == 0 {
                        *byte = u8::try_from(chance.below(256)).unwrap();
                    }
                }
            }
        }
        bytes.truncate(256 * 1024);
    }
    bytes
}

/// The corpus of a target, which cargo-fuzz uses too.
fn corpus(name: &str) -> Vec<Vec<u8>> {
    files(&[&Path::new(env!("CARGO_MANIFEST_DIR")).join("fuzz/corpus").join(name)], "txt")
}

fn files(folders: &[&Path], ending: &str) -> Vec<Vec<u8>> {
    let mut paths: Vec<PathBuf> = folders
        .iter()
        .flat_map(|folder| std::fs::read_dir(folder).unwrap())
        .map(|entry| entry.unwrap().path())
        .filter(|path| path.extension().is_some_and(|found| found == ending))
        .collect();
    // With a different order, KUBOARD_HA_SEED would give different inputs.
    paths.sort();
    paths.iter().map(|path| std::fs::read(path).unwrap()).collect()
}

/// An archive like etcd's releases and one like `docker save` writes, compressed and uncompressed. Damage in compressed data
/// rarely passes the checksum.
fn archives() -> Vec<Vec<u8>> {
    let mut release = tar::Builder::new(Vec::new());
    let long = format!("etcd-v3/{}", "long/".repeat(40));
    for (name, content) in
        [("etcd-v3/etcd", &b"\x7fELF etcd"[..]), ("etcd-v3/doc/README", b"read"), (&long, b"")]
    {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        header.set_mode(0o755);
        release.append_data(&mut header, name, content).unwrap();
    }
    let pax = [("path", &b"etcd-v3/other"[..]), ("size", b"4"), ("mtime", b"1.5")];
    release.append_pax_extensions(pax).unwrap();
    for (kind, target) in [(tar::EntryType::Symlink, "doc/README"), (tar::EntryType::Link, "etcd-v3/etcd")] {
        let mut header = tar::Header::new_gnu();
        header.set_entry_type(kind);
        header.set_size(0);
        release.append_link(&mut header, format!("etcd-v3/{kind:?}"), target).unwrap();
    }
    let release = release.into_inner().unwrap();
    let mut image = tar::Builder::new(Vec::new());
    let manifest =
        br#"[{"Config":"c.json","RepoTags":["eipwork/kuboard:v3.5.2.9"],"Layers":["l/layer.tar"]}]"#;
    for (name, content) in [("l/layer.tar", &[0; 600][..]), ("manifest.json", manifest)] {
        let mut header = tar::Header::new_gnu();
        header.set_size(content.len() as u64);
        image.append_data(&mut header, name, content).unwrap();
    }
    let image = image.into_inner().unwrap();
    vec![
        gzip(&release),
        stored(&release),
        image.clone(),
        gzip(&image),
        [stored(&release), gzip(&image)].concat(),
    ]
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    encode(bytes, flate2::Compression::default())
}

/// A gzip file without compression, so that damage reaches the archive in it. The checksum at the end is not read if the
/// archive is rejected before.
fn stored(bytes: &[u8]) -> Vec<u8> {
    encode(bytes, flate2::Compression::none())
}

fn encode(bytes: &[u8], level: flate2::Compression) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), level);
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

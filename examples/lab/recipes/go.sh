# shellcheck shell=bash
# Settings for all recipes that compile Go. With the same flags everywhere, Go compiles each package only once.

# More memory for the compiler saves time.
export CGO_ENABLED=0 GOOS=linux GOFLAGS='-mod=mod -buildvcs=false' GO111MODULE=on GOWORK=off GOGC=400

# Without inlining and debug information, compiling takes half the time. The standard library keeps inlining, because the servers
# spend most of their time there.
go_build() { go build -trimpath -gcflags='all=-l -dwarf=false' -gcflags=std=-dwarf=false "$@"; }

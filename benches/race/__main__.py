"""Runs the benchmark and writes benches/RESULTS.md. See benches/README.md."""

import argparse
import json
import sys
import time
from pathlib import Path

from . import lab, report, tools
from .benchmark import Benchmark

BENCHES = Path(__file__).resolve().parents[1]


def numbers(text):
    return [int(word) for word in text.split(",") if word]


def main():
    names = [kind.name for kind in tools.ALL]
    parser = argparse.ArgumentParser(prog="benches/run", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3, help="number of rounds (default 3)")
    parser.add_argument("--rtt", type=numbers, default=[0, 100], help="round-trip times in ms (default 0,100)")
    parser.add_argument("--hosts", type=numbers, default=[50], help="additional numbers of hosts (default 50)")
    parser.add_argument("--only", type=lambda text: text.split(","), default=names, help=f"only these tools (default {','.join(names)})")
    parser.add_argument("--no-counts", action="store_true", help="do not count connections, commands and bytes")
    parser.add_argument("--report", action="store_true", help="only write the report, from the earlier results")
    parser.add_argument("--continue", dest="again", action="store_true", help="add to the earlier results")
    options = parser.parse_args()
    if unknown := set(options.only) - set(names):
        parser.error(f"unknown tool: {', '.join(sorted(unknown))}. Choose from: {', '.join(names)}")

    folder = lab.REPOSITORY / "target" / "bench"
    folder.mkdir(parents=True, exist_ok=True)
    measured = folder / "measured.jsonl"
    if not options.report:
        if not options.again:
            measured.unlink(missing_ok=True)
        measure(options, folder, measured)
    lines = [json.loads(line) for line in measured.read_text().splitlines()]
    print(report.write(lines, BENCHES))


def measure(options, folder, measured):
    """Measures everything that the options select. Each result is saved at once."""
    start = time.monotonic()

    def note(case, hosts, rtt_ms, tool, **figures):
        line = {"case": case, "hosts": hosts, "rtt_ms": rtt_ms, "tool": tool, **figures}
        with measured.open("a") as out:
            out.write(json.dumps(line) + "\n")
        values = ", ".join(f"{name} {value:.2f}" if isinstance(value, float) else f"{name} {value}" for name, value in figures.items())
        print(f"  {case:13} {values}", file=sys.stderr, flush=True)

    benchmark = Benchmark(folder, options.only, note)
    try:
        for number in range(1, options.rounds + 1):
            for rtt_ms in options.rtt:
                print(f"== round {number} of {options.rounds}, {rtt_ms} ms", file=sys.stderr, flush=True)
                benchmark.round(rtt_ms)
        if not options.no_counts:
            print("== counts", file=sys.stderr, flush=True)
            benchmark.counted()
        for count in options.hosts:
            print(f"== {count} hosts", file=sys.stderr, flush=True)
            benchmark.scale(count, options.rounds)
    finally:
        lab.down()
    print(f"== {time.monotonic() - start:.0f} s in total", file=sys.stderr, flush=True)


if __name__ == "__main__":
    main()

//! Every setting of etcd that takes a size, a count or a time, a thousand times smaller and larger than usual.

/// Without `ETCD_`, with the default or else a usual value, and its unit.
const USUAL: [(&str, u64, &str); 27] = [
    ("AUTH_TOKEN_TTL", 300, ""),
    ("AUTO_COMPACTION_RETENTION", 8 * 3600, "s"),
    ("BACKEND_BATCH_INTERVAL", 100_000, "us"),
    ("BACKEND_BATCH_LIMIT", 10_000, ""),
    ("BCRYPT_COST", 10, ""),
    ("EXPERIMENTAL_BOOTSTRAP_DEFRAG_THRESHOLD_MEGABYTES", 1000, ""),
    ("EXPERIMENTAL_COMPACTION_BATCH_LIMIT", 1000, ""),
    ("EXPERIMENTAL_COMPACTION_SLEEP_INTERVAL", 10_000, "us"),
    ("EXPERIMENTAL_COMPACT_HASH_CHECK_TIME", 60_000, "ms"),
    ("EXPERIMENTAL_CORRUPT_CHECK_TIME", 3_600_000, "ms"),
    ("EXPERIMENTAL_DISTRIBUTED_TRACING_SAMPLING_RATE", 1000, ""),
    ("EXPERIMENTAL_DOWNGRADE_CHECK_TIME", 5000, "ms"),
    ("EXPERIMENTAL_SNAPSHOT_CATCHUP_ENTRIES", 5000, ""),
    ("EXPERIMENTAL_WARNING_APPLY_DURATION", 100_000, "us"),
    ("EXPERIMENTAL_WATCH_PROGRESS_NOTIFY_INTERVAL", 600_000, "ms"),
    ("GRPC_KEEPALIVE_INTERVAL", 7_200_000, "ms"),
    ("GRPC_KEEPALIVE_MIN_TIME", 5000, "ms"),
    ("GRPC_KEEPALIVE_TIMEOUT", 20_000, "ms"),
    ("MAX_CONCURRENT_STREAMS", 1000, ""),
    ("MAX_REQUEST_BYTES", 1_572_864, ""),
    ("MAX_SNAPSHOTS", 5, ""),
    ("MAX_TXN_OPS", 128, ""),
    ("MAX_WALS", 5, ""),
    ("QUOTA_BACKEND_BYTES", 8 << 30, ""),
    ("RAFT_READ_TIMEOUT", 5000, "ms"),
    ("RAFT_WRITE_TIMEOUT", 5000, "ms"),
    ("SNAPSHOT_COUNT", 10_000, ""),
];

/// The names and values that are too small, then those that are too large. None is 0, which often means the default.
pub fn extremes() -> [Vec<(String, String)>; 2] {
    let scaled = |scale: fn(u64) -> u64| {
        USUAL.map(|(name, usual, unit)| (format!("ETCD_{name}"), format!("{}{unit}", scale(usual)))).to_vec()
    };
    [scaled(|usual| usual.div_ceil(1000)), scaled(|usual| usual * 1000)]
}

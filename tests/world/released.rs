//! Reads the files that the released version wrote, and compares JSON with them.

use std::mem::discriminant;

use serde_json::Value;

pub const FIXTURES: &str = "tests/released/fixtures";

pub fn fixture(name: &str) -> String {
    std::fs::read_to_string(format!("{FIXTURES}/{name}")).unwrap_or_else(|why| panic!("{name}: {why}"))
}

pub fn json(text: &str) -> Value {
    serde_json::from_str(text).unwrap_or_else(|why| panic!("{why}: {text}"))
}

/// Every field of `released` must exist in `today`, with the same type or null. The first item of a list stands for all.
pub fn assert_keeps_fields(path: &str, released: &Value, today: &Value) {
    match (released, today) {
        // Its keys are the probes that ran on this host.
        (Value::Object(_), Value::Object(_)) if path == "host-gathered.parts" => {}
        (Value::Object(old), Value::Object(new)) => {
            assert_eq!(old.get("schema"), new.get("schema"), "{path}");
            for (name, value) in old {
                let kept = new.get(name).unwrap_or_else(|| panic!("{path}.{name} is missing"));
                assert_keeps_fields(&format!("{path}.{name}"), value, kept);
            }
        }
        (Value::Array(old), Value::Array(new)) => {
            if let (Some(old), Some(new)) = (old.first(), new.first()) {
                assert_keeps_fields(&format!("{path}[]"), old, new);
            }
        }
        (Value::Null, _) | (Value::Bool(_) | Value::Number(_) | Value::String(_), Value::Null) => {}
        _ => assert!(discriminant(released) == discriminant(today), "{path} was {released} and is {today}"),
    }
}

/// The output of `up -o json` must have events of these kinds, with the released fields.
pub fn assert_events_keep_fields(output: &str, kinds: &[&str]) {
    let released = fixture("up.jsonl");
    for kind in kinds {
        assert_keeps_fields(kind, &first_event(&released, kind), &first_event(output, kind));
    }
}

fn first_event(output: &str, kind: &str) -> Value {
    output
        .lines()
        .map(json)
        .find(|event| event["kind"] == kind)
        .unwrap_or_else(|| panic!("no {kind} in {output}"))
}

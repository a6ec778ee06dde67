//! A pipeline applies an old copy of the inventory, which lacks a feature.

use crate::checks::converged;
use crate::lab::Lab;

const FEATURE: &str = "monitoring: { from: [192.0.2.9] }\n";
const HOST: &str = "node-1";

pub fn needs_confirmation(lab: &Lab) {
    let is_on = || lab.try_exec(HOST, "systemctl is-active kuboard-ha-metrics").is_ok();
    let old_copy = lab.inventory.text();
    lab.inventory.write(&format!("{old_copy}{FEATURE}"));
    lab.up();

    // `accept` hides the warning, but does not confirm the change.
    for text in [format!("{old_copy}accept: [inventory.turns-off]\n"), old_copy] {
        lab.inventory.write(&text);
        let refused = lab.run(&["up", "-o", "json"]).exits(5).last_event();
        assert_eq!(refused["changed"], 0, "{refused:#}");
        assert!(refused["findings"].to_string().contains("inventory.turns-off"), "{refused:#}");
        assert!(is_on());
    }

    let plan = lab.file("turns-off.json");
    lab.run(&["plan", "--out", plan.to_str().unwrap()]).exits(0);
    lab.run(&["up", "--plan", plan.to_str().unwrap()]).exits(0);
    assert!(!is_on());
    converged(lab);
}

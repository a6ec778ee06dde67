//! Tests of the planner and the parsers with simulated hosts (`tests/world`).

mod convergence;
mod frugal;
mod fuzz;
mod golden_app;
mod golden_balancer;
mod golden_etcd;
mod histories;
mod interleaving;
mod plans_app;

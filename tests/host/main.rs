//! Tests with real shells and servers on this machine: sessions, steps, SSH, downloads and HAProxy.

mod apply;
mod artifact;
mod backups;
mod balancing;
mod contract;
mod interpreters;
mod pgwire;
mod shells;
mod ssh;
mod steps;
mod transcripts;

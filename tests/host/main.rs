//! Tests with real shells and servers on this machine: sessions, steps, SSH, downloads and HAProxy.

mod apply;
mod artifact;
mod backups;
mod balancing;
mod clock;
mod connections;
mod contract;
mod etcd_watch;
mod executable;
mod hang;
mod interpreters;
mod judge;
mod pgwire;
mod port;
mod rivals;
mod shells;
mod ssh;
mod steps;
mod transcripts;
mod twins;

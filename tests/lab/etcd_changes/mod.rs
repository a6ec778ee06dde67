//! The changes that a cluster goes through over the years, on three hosts and while clients write and log in.

mod tls;
mod versions;

use crate::checks::built;
use crate::course::Course;
use crate::inventory::without_tls;
use crate::lab::{Image, Lab};
use crate::load::NODES;
use crate::{members, with_tls};

#[test]
#[ignore = "needs root and Docker"]
fn etcd_changes_over_the_years() {
    // The cluster starts without TLS, because turning it on is one of the changes.
    let lab = Lab::boot("etcd_changes", "10.99.47", Image::Full, "three", |text| without_tls(&text));
    let mut course = Course::new(&lab);
    course.must("up builds the cluster with etcd 3.5.6", built);
    course.must("a member of 3.5.6 is replaced", |lab| members::replace(lab, NODES[1]));
    course.must("TLS is turned on", tls::turn_on);
    course.step("with TLS, captures show no data, and a client needs a certificate", tls::is_closed);
    course.step("logins survive a frozen member", tls::frozen_member);
    course.step("certificates in their last third are renewed without a restart", tls::renewal);
    course.step("expired certificates are repaired", tls::expired);
    course.step("up opens the directory of the certificates again", with_tls::unreadable_certificates);
    course.step("old ciphers are refused, and so is a list that cannot work", with_tls::ciphers);
    course.step("a replica with an HTTP proxy still reaches etcd", with_tls::http_proxy);
    course.step("a lost CA comes back from a backup", with_tls::lost_authority);
    course.must("the upgrade waits for a host that is down", versions::upgrade_with_a_host_down);
    course.must("etcd is upgraded to 3.6", versions::upgrade);
    course.must("a member of 3.6 is replaced", |lab| members::replace(lab, NODES[2]));
    course.must("a backup of 3.5 is restored into 3.6", versions::restore);
    course.must("etcd is rolled back to 3.5, and loses a member halfway", versions::roll_back);
    course.step("up brings TLS back after down --uninstall", tls::uninstalled);
    course.step("TLS stays on while a host is down", tls::off_with_a_host_down);
    course.must("TLS is turned off", tls::turn_off);
    course.end();
}

//! Real processes are backed up, destroyed and restored.

mod continuous;
mod damage;
#[path = "../elastic/load.rs"]
mod load;
mod point_in_time;
mod s3;
#[expect(dead_code, reason = "shared with the tests of `elastic`")]
#[path = "../elastic/site.rs"]
mod site;
mod store;

use self::site::eventually;

//! Real processes are backed up, destroyed and restored.

mod continuous;
mod damage;
mod lost_majority;
mod payouts;
mod point_in_time;
mod s3;

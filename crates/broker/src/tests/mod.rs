//! Tests that start a whole node and look inside it. Those that need only its sockets are in `tests/it`.

mod hanging_disk;
mod pipelining;
mod reactor;
mod registration;
mod watchdog;

//! This node among the others of its cluster: asking the active controller, forwarding what clients ask of it, and a
//! broker's life from its registration to its leave.

mod ask;
mod auto_create;
mod creations;
mod directories;
mod forward;
mod lifecycle;

pub(crate) use ask::{ask_broker, ask_controller};
pub(crate) use auto_create::{auto_create, create, may_be_asked_for, refusal};
pub(crate) use creations::{Attempt, Creations};
pub(crate) use directories::cordons_known;
pub(crate) use forward::{forward, forward_rest};
pub use lifecycle::CannotJoin;
pub(crate) use lifecycle::{
    Lifecycle, QUESTION, load_in_time, register, register_controller, wait_for_quorum,
};

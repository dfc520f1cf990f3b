//! Files and patterns as users write them.

mod files;
mod patterns;

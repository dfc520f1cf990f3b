//! Producing, consuming and administering over HTTP, in the shape of the REST proxy v2 and v3.

//! What the services over HTTP share: listening, TLS, bounds, signing in, and the guard against other sites.

//! Obtains TLS certificates.

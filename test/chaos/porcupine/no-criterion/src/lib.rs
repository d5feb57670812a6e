//! Empty on purpose: replaces an unused dependency of porcupine-rs, which would take most of the build time.

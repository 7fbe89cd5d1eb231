//! Tests with the objects that releases have stored. Their namespace and UIDs are fixed, so each test has a separate control plane.

mod behavior;
mod control_plane;
mod difference;
mod format_1;
mod meanings;
mod unreadable_status;
mod upgrade;

//! Images for the local cluster, which are built without a registry.

pub(crate) mod image;
pub(crate) mod load_images;
pub(crate) mod operator_image;
pub(crate) mod python;
pub(crate) mod servers;
pub(crate) mod toxiproxy;

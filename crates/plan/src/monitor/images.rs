//! Images that the pods of a `podHealth` monitor run. They prove which version a phase has measured.

/// Container whose image tells the versions apart.
#[derive(Clone, Debug)]
pub struct ImageSource {
    /// Name of the container. Unset for that of the application.
    pub container: Option<String>,
}

/// Image of a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PodImage {
    pub pod: String,
    /// Reference in the spec of the pod. A webhook can have changed it since the template.
    pub image: String,
    /// Digest of the image that the node has started. Unset before that.
    pub digest: Option<String>,
    /// Whether the pod is running and is not being deleted.
    pub is_serving: bool,
    /// Whether this is the container of the [`ImageSource`].
    pub is_selected: bool,
}

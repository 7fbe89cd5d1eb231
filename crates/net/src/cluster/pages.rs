//! Lists of objects, read in pages.

use std::fmt::Debug;

use kube::{
    Api,
    api::{ListParams, ObjectList, PartialObjectMeta},
};
use serde::de::DeserializeOwned;

use soak_api::limits::is_too_large;

/// Number of objects in the first page of a list.
pub const PAGE_SIZE: u32 = 32;

/// Objects of a list, read page by page so that only one page is in memory. Pages become smaller while the objects are large.
pub struct Pages<'a, K> {
    api: &'a Api<K>,
    parameters: ListParams,
    size: u32,
    remaining: usize,
}

impl<'a, K: Clone + DeserializeOwned + Debug> Pages<'a, K> {
    /// Lists at most `limit` objects.
    pub fn new(api: &'a Api<K>, parameters: ListParams, limit: usize) -> Self {
        Self { api, parameters, size: PAGE_SIZE, remaining: limit }
    }

    /// Returns the next page, or `None` after the last one.
    ///
    /// # Errors
    ///
    /// Returns an error if the page can't be read, or if a single object is too large.
    pub async fn next(&mut self) -> kube::Result<Option<Vec<K>>> {
        let api = self.api;
        self.next_page(|parameters| async move { api.list(&parameters).await }).await
    }

    /// Like [`Pages::next`], but returns only the metadata of the objects.
    pub async fn next_metadata(&mut self) -> kube::Result<Option<Vec<PartialObjectMeta<K>>>> {
        let api = self.api;
        self.next_page(|parameters| async move { api.list_metadata(&parameters).await }).await
    }

    async fn next_page<T: Clone, F: Future<Output = kube::Result<ObjectList<T>>>>(
        &mut self,
        list: impl Fn(ListParams) -> F,
    ) -> kube::Result<Option<Vec<T>>> {
        while self.remaining > 0 {
            self.parameters.limit = Some(self.size.min(u32::try_from(self.remaining).unwrap_or(u32::MAX)));
            match list(self.parameters.clone()).await {
                Err(error) if self.size > 1 && is_too_large(&error) => self.size = (self.size / 4).max(1),
                Err(error) => return Err(error),
                Ok(page) => {
                    // A few large objects at the start must not slow down the rest of the list.
                    self.size = (2 * self.size).min(PAGE_SIZE);
                    self.parameters.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());
                    let is_last = self.parameters.continue_token.is_none();
                    // A server can return empty pages without end.
                    self.remaining = if is_last { 0 } else { self.remaining.saturating_sub(page.items.len().max(1)) };
                    return Ok(Some(page.items));
                }
            }
        }
        Ok(None)
    }

    /// Returns whether the server has more objects than were read.
    pub fn has_more(&self) -> bool {
        self.parameters.continue_token.is_some()
    }
}

//! Knows how long a connection is busy with a request: until the body of its response was handed over.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use bytes::Bytes;
use http_body::{Body, Frame, SizeHint};

use crate::connections::Place;

/// Marks a connection as busy until the response of its request was handed over.
pub(crate) struct BusyPlace(Arc<Place>);

impl BusyPlace {
    pub(crate) fn of(place: &Arc<Place>) -> Self {
        place.set_busy(true);
        Self(place.clone())
    }

    /// Whether the connection should end with this response, as another client waits for its place.
    pub(crate) fn is_wanted(&self) -> bool {
        self.0.is_wanted()
    }
}

impl Drop for BusyPlace {
    fn drop(&mut self) {
        self.0.set_busy(false);
    }
}

/// The body of a response, during which its connection counts as busy.
pub(crate) struct ResponseBody {
    body: axum::body::Body,
    _busy: BusyPlace,
}

impl ResponseBody {
    pub(crate) fn new(body: axum::body::Body, busy: BusyPlace) -> Self {
        Self { body, _busy: busy }
    }
}

impl Body for ResponseBody {
    type Data = Bytes;
    type Error = axum::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<Result<Frame<Bytes>, axum::Error>>> {
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

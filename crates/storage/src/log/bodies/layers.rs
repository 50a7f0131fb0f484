//! Finds body segments by log index. Compaction can merge distant files, so index ranges may overlap. The segments are therefore
//! arranged in a few layers, with no overlap within a layer. A lookup does one binary search per layer.

use std::sync::Arc;

use super::BodySegment;

/// Body segments, arranged in layers within which no index ranges overlap.
#[derive(Clone, Default)]
pub(super) struct Layers(Vec<Layer>);

/// Segments whose ranges do not overlap, by growing index.
#[derive(Clone)]
pub(super) struct Layer(Vec<Arc<BodySegment>>);

impl Layers {
    /// Adds a segment to the first layer in which its range is free.
    pub(super) fn add(&mut self, segment: Arc<BodySegment>) {
        for layer in &mut self.0 {
            let at = layer.before(segment.first_index());
            let next = layer.0.get(at);
            if next.is_none_or(|next| next.first_index() > segment.last_index()) {
                return layer.0.insert(at, segment);
            }
        }
        self.0.push(Layer(vec![segment]));
    }

    pub(super) fn remove(&mut self, ids: &[u64]) {
        self.0.retain_mut(|Layer(segments)| {
            segments.retain(|segment| !ids.contains(&segment.id()));
            !segments.is_empty()
        });
    }

    /// The newest segment that holds an entry.
    pub(super) fn holder(&self, index: u64) -> Option<&BodySegment> {
        self.iter()
            .filter_map(|layer| layer.reaching(index))
            .filter(|segment| segment.holds(index))
            .max_by_key(|segment| segment.id())
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &Layer> {
        self.0.iter()
    }
}

impl Layer {
    /// The first segment that holds this index or a later one.
    pub(super) fn reaching(&self, index: u64) -> Option<&BodySegment> {
        self.0.get(self.before(index)).map(Arc::as_ref)
    }

    /// How many segments end before an index.
    fn before(&self, index: u64) -> usize {
        self.0
            .partition_point(|segment| segment.last_index() < index)
    }
}

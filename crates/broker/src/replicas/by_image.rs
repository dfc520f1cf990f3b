//! What an image says of brokers that the replicas here have to know.

use std::collections::BTreeMap;
use std::sync::Arc;

use metadata::Image;
use model::BrokerId;

/// Where brokers stand, for consumers who would rather read nearby.
pub(super) type Racks = BTreeMap<BrokerId, Arc<str>>;

pub(super) fn racks(image: &Image) -> Racks {
    let brokers = image.cluster.brokers();
    brokers
        .filter_map(|broker| Some((broker.id, broker.rack.clone()?)))
        .collect()
}

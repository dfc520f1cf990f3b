"""Episodes for the APIs whose requests make sense only in sequence."""

from .base import Scenario
from .cluster import Cluster
from .consumer_groups import ConsumerGroups
from .security import Security
from .share_groups import ShareGroups
from .streams_groups import StreamsGroups
from .transactions import Transactions

__all__ = ["SCENARIOS", "Scenario"]

SCENARIOS: list[type[Scenario]] = [Transactions, ConsumerGroups, ShareGroups, StreamsGroups, Security, Cluster]

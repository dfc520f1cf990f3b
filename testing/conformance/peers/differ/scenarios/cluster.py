"""Reassignments, features, membership and client telemetry. No request may remove the only node or change a feature."""

import hashlib

from .base import Body, Scenario, Side

CLUSTER_ID = "MkU3OEVBNTcwNTJENDM2Qg"
FEATURES = ["metadata.version", "kraft.version", "transaction.version", "group.version", "share.version", "streams.version"]


class Cluster(Scenario):
    WEIGHTS = {
        "AlterPartitionReassignments": 3,
        "ListPartitionReassignments": 2,
        "AlterReplicaLogDirs": 2,
        "UpdateFeatures": 4,
        "AddRaftVoter": 1,
        "RemoveRaftVoter": 1,
        "UnregisterBroker": 0.3,
        "UnregisterController": 0.3,
        "GetTelemetrySubscriptions": 2,
        "PushTelemetry": 2,
    }
    telemetry_requests = 0

    def AlterPartitionReassignments(self, version: int) -> Body:
        replicas = self.random.choice([[1], [1], None, [], [9], [1, 9], [1, 1], [-1]])
        topics = [{"name": self.maker.topic(), "partitions": [{"partition_index": self.partition(), "replicas": replicas}]}]
        return {"timeout_ms": 30_000, "allow_replication_factor_change": self.chance(0.5), "topics": topics}

    def AlterReplicaLogDirs(self, version: int) -> Body:
        def own_directory(side: Side) -> str:
            return side.call("DescribeLogDirs", 4, {"topics": []})["results"][0]["log_dir"]

        topics = [{"name": self.maker.topic(), "partitions": [self.partition()]}]
        return {"dirs": [{"path": self.random.choice([own_directory, own_directory, "/no/such", "relative", ""]), "topics": topics}]}

    def UpdateFeatures(self, version: int) -> Body:
        # Version 0 cannot validate only, so it names no level that exists.
        levels = [0, 1, 1, 2, 7, 25, 1000, -1] if version else [1000, -1]
        updates = [
            {
                "feature": name,
                "max_version_level": self.random.choice(levels),
                "upgrade_type": self.mostly(self.random.choice([1, 2, 3]), 0),
                "allow_downgrade": self.chance(0.5),
            }
            for name in self.some([*FEATURES, "eligible.leader.replicas.version", "nonsense", ""])
        ]
        return {"timeout_ms": 30_000, "feature_updates": updates, "validate_only": True}

    def RemoveRaftVoter(self, version: int) -> Body:
        return {
            "cluster_id": self.mostly(CLUSTER_ID, None, "other"),
            "voter_id": self.mostly(9, -1),
            "voter_directory_id": self.mostly(b"directory-------", bytes(16)),
        }

    def AddRaftVoter(self, version: int) -> Body:
        listeners = [{"name": self.mostly("CONTROLLER", "OTHER"), "host": "127.0.0.1", "port": 1}]
        return self.RemoveRaftVoter(version) | {"timeout_ms": 30_000, "listeners": self.mostly(listeners, [])}

    def UnregisterBroker(self, version: int) -> Body:
        return {"broker_id": self.random.choice([9, -1])}

    def UnregisterController(self, version: int) -> Body:
        return {"controller_id": self.random.choice([9, -1])}

    def client_instance_id(self) -> bytes:
        """Each client sends three requests. Later ones would depend on which errors a broker remembers."""
        self.telemetry_requests += 1
        if self.maker.api == "PushTelemetry" and self.telemetry_requests % 3 == 0:
            # Two, if the first is refused for lack of a subscription.
            self.telemetry_requests += 1
        name = f"{self.groups[0]}-{self.telemetry_requests // 3}"
        return hashlib.md5(name.encode()).digest()

    def GetTelemetrySubscriptions(self, version: int) -> Body:
        return {"client_instance_id": self.client_instance_id() if self.chance(0.9) else bytes(16)}

    def after_GetTelemetrySubscriptions(self, side: Side, body: Body, response: Body) -> None:
        subscription_id = response.pop("subscription_id")
        if response["error_code"] == 0:
            self.state[side][body["client_instance_id"]] = subscription_id
        if not any(body["client_instance_id"]):
            response["client_instance_id"] = bool(response["client_instance_id"].strip("0"))

    def PushTelemetry(self, version: int) -> Body:
        client, offset = self.client_instance_id() if self.chance(0.9) else bytes(16), self.mostly(0, 1)
        is_last = self.telemetry_requests % 3 == 2
        return {
            "client_instance_id": client,
            "subscription_id": lambda side: self.state[side].get(client, 0) ^ offset,
            "terminating": is_last and self.chance(0.5),
            "compression_type": self.mostly(0, 9),
            "metrics": b"",
        }

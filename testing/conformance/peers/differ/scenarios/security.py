"""ACLs, SCRAM credentials, SASL and delegation tokens. Both principals that send these are super users."""

import json
from collections.abc import Callable, Iterator
from typing import Any

import raw

from .base import Body, Request, Scenario, Side

ANY = 1
PASSWORD = b"\0differ\0differ"
USERS = ["alice", "bob"]
HOUR_MS = 3_600_000


class Security(Scenario):
    WEIGHTS = {
        "CreateAcls": 4,
        "DescribeAcls": 4,
        "DeleteAcls": 1.5,
        "AlterUserScramCredentials": 3,
        "DescribeUserScramCredentials": 2,
        "SaslHandshake": 1.5,
        "SaslAuthenticate": 1.5,
        "CreateDelegationToken": 1.5,
        "RenewDelegationToken": 1,
        "ExpireDelegationToken": 1,
        "DescribeDelegationToken": 1.5,
    }

    def setup(self) -> Iterator[Request]:
        """If a request deletes the last user of a mechanism, Kafka's brokers lose the users that it adds."""
        for mechanism in (1, 2):
            user = {"name": "permanent", "mechanism": mechanism, "iterations": 4096, "salt": b"salt", "salted_password": bytes(32)}
            yield "AlterUserScramCredentials", 0, {"upsertions": [user]}

    def cleanup(self) -> Iterator[Request]:
        everything = {"resource_name_filter": None, "principal_filter": None, "host_filter": None}
        kinds = dict.fromkeys(["resource_type_filter", "pattern_type_filter", "operation", "permission_type"], ANY)
        yield "DeleteAcls", 3, {"filters": [everything | kinds]}

    def call(self, side: Side, api: str, version: int, body: Body) -> Any:
        if body.get("_plaintext") or not (api.startswith("Sasl") or "Token" in api):
            return side.call(api, version, body)
        link = raw.Connection(side.host, side.sasl_port, client_id="differ", timeout=60)
        try:
            if api != "SaslHandshake":
                link.call("SaslHandshake", 1, {"mechanism": "PLAIN"})
            if "Token" in api:
                link.call("SaslAuthenticate", 2, {"auth_bytes": PASSWORD})
            return link.call(api, version, body)
        except ConnectionError:
            return "closed"
        finally:
            link.close()

    def listener(self) -> Body:
        return {"_plaintext": self.chance(0.1)}

    def acl(self) -> Body:
        choose = self.random.choice
        acl = {
            "resource_type": choose([2, 2, 2, 3, 5, 6, 7]),
            "resource_name": choose(["a", "ab", "*"]),
            "resource_pattern_type": choose([3, 3, 4]),
            "principal": choose(["User:alice", "User:*"]),
            "host": choose(["*", "127.0.0.2"]),
            "operation": choose([2, 3, 4, 8]),
            "permission_type": choose([2, 3]),
        }
        # Not ANY, which clients cannot put in an ACL: Kafka fails the whole request with an internal error.
        changes = [
            {"resource_type": 4},
            {"resource_type": 4, "resource_name": "kafka-cluster"},
            {"resource_name": ""},
            {"principal": "alice"},
            {"principal": "Group:alice"},
            {"host": ""},
        ]
        return acl | self.mostly({}, *changes)

    def CreateAcls(self, version: int) -> Body:
        return {"creations": [self.acl() for _ in range(self.random.choice([1, 1, 3]))]}

    def DescribeAcls(self, version: int) -> Body:
        acl = self.acl()

        def field(name: str, anything: Any) -> Any:
            return acl[name] if self.chance(0.35) else anything

        return {
            "resource_type_filter": field("resource_type", ANY),
            "resource_name_filter": field("resource_name", None),
            "pattern_type_filter": field("resource_pattern_type", self.random.choice([ANY, 2])),
            "principal_filter": field("principal", None),
            "host_filter": field("host", None),
            "operation": field("operation", ANY),
            "permission_type": field("permission_type", ANY),
        }

    def after_DescribeAcls(self, side: Side, body: Body, response: Body) -> None:
        response["resources"] = [json.dumps(it | {"acls": acl}) for it in response["resources"] for acl in it["acls"]]

    def DeleteAcls(self, version: int) -> Body:
        return {"filters": [self.DescribeAcls(version) for _ in range(self.random.choice([1, 1, 2]))]}

    def after_DeleteAcls(self, side: Side, body: Body, response: Body) -> None:
        for result in response["filter_results"]:
            result["matching_acls"] = [json.dumps(it | {"error_message": None}) for it in result["matching_acls"]]

    def credential(self) -> Body:
        return {"name": self.mostly(self.random.choice(USERS), "", USERS[0]), "mechanism": self.mostly(self.random.choice([1, 2]), 0, 3)}

    def AlterUserScramCredentials(self, version: int) -> Body:
        deletions, upsertions = self.random.choice([(0, 1), (0, 1), (0, 2), (1, 0), (1, 0), (1, 1), (0, 0)])
        secret = {"iterations": self.mostly(self.random.choice([4096, 16384]), 4095, 16385), "salt": b"salt", "salted_password": bytes(32)}
        return {
            "deletions": [self.credential() for _ in range(deletions)],
            "upsertions": [self.credential() | secret for _ in range(upsertions)],
        }

    def DescribeUserScramCredentials(self, version: int) -> Body:
        names = self.random.choices([*USERS, *USERS, "", "nobody"], k=self.random.randrange(3))
        return {"users": self.mostly([{"name": it} for it in names], None)}

    def SaslHandshake(self, version: int) -> Body:
        return self.listener() | {"mechanism": self.random.choice(["PLAIN", "SCRAM-SHA-256", "GSSAPI", "plain", ""])}

    def SaslAuthenticate(self, version: int) -> Body:
        others = [b"differ" + PASSWORD, b"other" + PASSWORD, PASSWORD + b"x", b"\0differ\0", b"\0\0differ", b"differ", b""]
        return self.listener() | {"auth_bytes": self.random.choice([PASSWORD] * 3 + others)}

    def principals(self) -> list[Body]:
        names = self.some(["differ", *USERS]) if self.chance(0.8) else []
        return [{"principal_type": self.mostly("User", "User", "Group"), "principal_name": it} for it in names]

    def CreateDelegationToken(self, version: int) -> Body:
        kind, name = self.random.choice([(None, None), (None, None), ("User", "differ"), ("User", USERS[0])])
        return self.listener() | {
            "owner_principal_type": kind,
            "owner_principal_name": name,
            "renewers": self.principals(),
            "max_lifetime_ms": self.random.choice([-1, 0, 5 * HOUR_MS, 1000 * HOUR_MS]),
        }

    def after_CreateDelegationToken(self, side: Side, body: Body, response: Body) -> None:
        if response["error_code"] == 0:
            self.state[side][len(self.state[side])] = response["hmac"], response["issue_timestamp_ms"]
            self.normalize_token(side, response)

    def normalize_token(self, side: Side, token: Body) -> None:
        """A token is named by its number in the episode, and its times become hours after it was issued."""
        number, issued = next((number, it[1]) for number, it in self.state[side].items() if it[0] == token["hmac"])
        token.update({key: round((value - issued) / HOUR_MS) for key, value in token.items() if "timestamp" in key})
        token.update(key=number, token_id=len(token["token_id"]), hmac=len(token["hmac"]))

    def hmac(self) -> Callable[[Side], bytes]:
        age = self.random.randrange(4)
        return lambda side: self.state[side].get(len(self.state[side]) - 1 - age, [b"unknown"])[0]

    def RenewDelegationToken(self, version: int) -> Body:
        return self.listener() | {"hmac": self.hmac(), "renew_period_ms": self.random.choice([-1, 0, 2 * HOUR_MS, 1000 * HOUR_MS])}

    def after_RenewDelegationToken(self, side: Side, body: Body, response: Body) -> None:
        if response["error_code"] == 0:
            issued = dict(self.state[side].values())[body["hmac"]]
            response["expiry_timestamp_ms"] = round((response["expiry_timestamp_ms"] - issued) / HOUR_MS)

    def ExpireDelegationToken(self, version: int) -> Body:
        return self.listener() | {"hmac": self.hmac(), "expiry_time_period_ms": self.random.choice([-1, -1, 2 * HOUR_MS, 1000 * HOUR_MS])}

    after_ExpireDelegationToken = after_RenewDelegationToken

    def DescribeDelegationToken(self, version: int) -> Body:
        return self.listener() | {"owners": self.random.choice([None, self.principals()])}

    def after_DescribeDelegationToken(self, side: Side, body: Body, response: Body) -> None:
        response["tokens"] = [it for it in response["tokens"] if it["hmac"] in dict(self.state[side].values())]
        for token in response["tokens"]:
            self.normalize_token(side, token)

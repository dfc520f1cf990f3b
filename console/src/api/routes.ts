// The routes of services/console/src/api with their types. A test there asks for each of them.
//
// Names stand in the query, never in the path: a group may be called `a/../b`. A refusal is `{error_code, message}`.
// `/api/registry/...` is the schema registry's own API, for GET alone (and the POSTs that change nothing: look-up and
// compatibility); changes of schemas are planned like all others.

import type * as V from "./views";

type Named = { name: string };

/** By path: the query, and the answer. */
export interface Gets {
  "/api/overview": { query: undefined; answer: V.Overview };
  "/api/cluster": { query: undefined; answer: V.ClusterPage };
  /** Null where the console runs outside a node; 403 for who may not describe the cluster. */
  "/api/node": { query: undefined; answer: V.NodeReport | null };
  /** The user's operations on the cluster. */
  "/api/permissions": { query: undefined; answer: string[] };
  "/api/activity": { query: undefined; answer: V.ClusterActivity };
  "/api/broker": { query: { id: string }; answer: V.BrokerPage };
  /** Of the topics whose name contains the text. */
  "/api/placement": { query: { topic: string }; answer: V.ReplicaMap };
  "/api/flows": { query: undefined; answer: V.Flows };
  "/api/topics": { query: undefined; answer: V.TopicNames };
  "/api/topic": { query: Named; answer: V.TopicPage };
  "/api/topic/readers": { query: Named; answer: V.Readers };
  /** Records a second. */
  "/api/topic/history": { query: Named; answer: V.History };
  /** Without lag and members: those are figures. */
  "/api/groups": { query: undefined; answer: V.GroupRow[] };
  "/api/group": { query: Named; answer: V.Group };
  /** Lag. */
  "/api/group/history": { query: Named; answer: V.History };
  "/api/transactions": { query: undefined; answer: V.Transactions };
  /** All there are, with details. */
  "/api/settings": { query: V.Owner; answer: V.Setting[] };
  "/api/users": { query: undefined; answer: V.Credential[] };
  "/api/acls": { query: undefined; answer: V.Acl[] };
  "/api/quotas": { query: undefined; answer: V.Quota[] };
}

/** By path: the body, and the answer. */
export interface Posts {
  /** Of the rows that are in sight; a name that is gone is left out. */
  "/api/topics/figures": { body: V.Names; answer: V.TopicRow[] };
  "/api/topics/uses": { body: V.Names; answer: V.TopicUse[] };
  "/api/groups/figures": { body: V.Names; answer: V.GroupRow[] };
  "/api/plan": { body: V.Change; answer: V.Plan };
  /** Takes the `change` of a plan. */
  "/api/apply": { body: V.Change; answer: V.Applied };
}

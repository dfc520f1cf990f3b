// The operator's pages without a sign-in, in the campaign on three nodes.
import { NODES } from "./nodes.mjs";
import { operatorPages } from "./outage.mjs";

if (NODES > 1) operatorPages({ secured: false });

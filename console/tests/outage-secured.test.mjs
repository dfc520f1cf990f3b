// The operator's pages with SASL and ACLs.
import { operatorPages } from "./outage.mjs";

operatorPages({ secured: true });

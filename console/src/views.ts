// The routes of the API by their types, so that a page cannot ask one for what another gives.
import { post, query, useGet } from "./api";
import type { Gets, Posts } from "./api/routes";

/** How often a page asks again, in milliseconds. */
export const OFTEN = 5000;
/** As often as brokers sample their metrics. */
export const SAMPLED = 10_000;
export const SELDOM = 30_000;

const within = (route: string) => route.slice("/api".length);

export function useView<R extends keyof Gets>(route: R, parameters: Gets[R]["query"], every = OFTEN) {
  return useGet<Gets[R]["answer"]>(within(route) + query({ ...parameters }), every);
}

export function ask<R extends keyof Posts>(route: R, body: Posts[R]["body"], signal?: AbortSignal) {
  return post<Posts[R]["answer"]>(within(route), body, signal);
}

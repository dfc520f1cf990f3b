// Requests to the node. Paths are given without `/api`. Whatever is refused becomes an `ApiError`.
import { QueryClient, useQuery } from "@tanstack/react-query";

/** What the node refused, and why. `status` is 0 if it did not answer. */
export class ApiError extends Error {
  constructor(
    readonly status: number,
    readonly error_code: number,
    message: string,
  ) {
    super(message);
  }
}

export const queries = new QueryClient({
  defaultOptions: {
    // A node on loopback answers also while the browser takes itself to be offline.
    queries: { networkMode: "always", staleTime: 1000, retry: false },
    mutations: { networkMode: "always" },
  },
});

type Parameter = string | number | boolean | null | undefined;

/** A path with each value escaped: path`/topics/${name}`. */
export function path(parts: TemplateStringsArray, ...values: (string | number)[]): string {
  return String.raw({ raw: parts }, ...values.map(encodeURIComponent));
}

/** `?a=1&b=2`, without what is empty. */
export function query(parameters: Record<string, Parameter>): string {
  const given = Object.entries(parameters).filter(([, value]) => value != null && value !== "");
  return given.length ? `?${new URLSearchParams(given.map(([name, value]) => [name, String(value)]))}` : "";
}

async function request(method: string, to: string, body: unknown, signal?: AbortSignal): Promise<Response> {
  const headers: Record<string, string> = {};
  if (body !== undefined) headers["Content-Type"] = "application/json";
  const response = await fetch(`/api${to}`, { method, headers, signal, body: JSON.stringify(body) }).catch((error) => {
    throw signal?.aborted ? error : new ApiError(0, 0, "cannot connect to the node");
  });
  if (response.ok) return response;
  if (response.status === 401 && to !== "/session") void queries.invalidateQueries({ queryKey: ["/session"] });
  const refusal: { error_code?: number; message?: string } = await response.json().catch(() => ({}));
  const { status } = response;
  throw new ApiError(status, refusal.error_code ?? status, refusal.message ?? `HTTP status ${status}`);
}

export async function send<T>(method: string, to: string, body?: unknown, signal?: AbortSignal): Promise<T> {
  const text = await (await request(method, to, body, signal)).text();
  return JSON.parse(text || "null") as T;
}

export const get = <T>(to: string, signal?: AbortSignal) => send<T>("GET", to, undefined, signal);
export const post = <T>(to: string, body: unknown, signal?: AbortSignal) => send<T>("POST", to, body, signal);

/** What is at `to`, asked again `every` so many milliseconds while the page is seen. `null` asks nothing. */
export function useGet<T>(to: string | null, every?: number) {
  return useQuery<T, Error>({
    queryKey: [to],
    queryFn: ({ signal }) => get<T>(to ?? "", signal),
    enabled: to !== null,
    // Each refusal is a line in the audit log: once is enough.
    refetchInterval: ({ state }) => (state.error instanceof ApiError && state.error.status === 403 ? false : every),
  });
}

export interface ServerEvent {
  event: string;
  data: string;
}

/** Reads server-sent events until they end or `signal` aborts. With a `body` it asks by POST. */
export async function* events(to: string, signal: AbortSignal, body?: unknown): AsyncGenerator<ServerEvent> {
  const response = await request(body === undefined ? "GET" : "POST", to, body, signal);
  const reader = response.body?.pipeThrough(new TextDecoderStream()).getReader();
  if (!reader) return;
  let [rest, event, data] = ["", "message", [] as string[]];
  try {
    for (let read = await reader.read(); !read.done; read = await reader.read()) {
      const lines = read.value.split("\n");
      lines[0] = rest + lines[0];
      rest = lines.pop() ?? "";
      for (const line of lines) {
        if (line.startsWith("data:")) data.push(line.slice(line[5] === " " ? 6 : 5));
        else if (line.startsWith("event:")) event = line.slice(6).trim();
        else if (line === "") {
          if (data.length) yield { event, data: data.join("\n") };
          [event, data] = ["message", []];
        }
      }
    }
  } finally {
    reader.cancel().catch(() => {});
  }
}

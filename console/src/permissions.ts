// What the user may do and what this node offers. Pages use it to hide what would fail; the cluster's ACLs still decide.
import { useGet } from "./api";
import { PLACES } from "./places";
import { SELDOM, useView } from "./views";

/** Whether the user may perform an operation on the cluster; undefined until that is known. */
export function useMay(): (operation: string) => boolean | undefined {
  const { data, error } = useView("/api/permissions", undefined, SELDOM);
  return (operation) => data?.includes(operation) ?? (error ? true : undefined);
}

export const useHasSql = (): boolean => useGet<{ installed: boolean }>("/sql").data?.installed ?? false;

/** The pages for the navigation. */
export function usePlaces(): typeof PLACES {
  const [may, hasSql] = [useMay(), useHasSql()];
  const hidden = [!hasSql && "/sql", may("describe") === false && "/security"];
  return PLACES.filter(({ href }) => !hidden.includes(href));
}

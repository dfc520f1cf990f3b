// The addresses of topics, groups and subjects, whatever they are called.
import { Link } from "wouter";

/** A browser takes `.` and `..` out of a path, so these and the empty name get a `~` in front. */
const segment = (name: string) => (/^[.~]*$/.test(name) ? `~${name}` : encodeURIComponent(name));

/** The name at the end of the address. The router's own parameters are half decoded, which loses `%`. */
export function nameInAddress(): string {
  const last = location.pathname.replace(/\/$/, "").split("/").pop() ?? "";
  return /^~[.~]*$/.test(last) ? last.slice(1) : decodeURIComponent(last);
}

export const topicAddress = (name: string) => `/topics/${segment(name)}`;
export const groupAddress = (name: string) => `/groups/${segment(name)}`;
export const subjectAddress = (name: string) => `/schemas/${segment(name)}`;

export const TopicLink = ({ name }: { name: string }) => <Link href={topicAddress(name)}>{name}</Link>;
export const GroupLink = ({ name }: { name: string }) => <Link href={groupAddress(name)}>{name || "(no name)"}</Link>;
export const SubjectLink = ({ name }: { name: string }) => <Link href={subjectAddress(name)}>{name}</Link>;
export const BrokerLink = ({ id }: { id: number }) => <Link href={`/cluster/${id}`}>Broker {id}</Link>;

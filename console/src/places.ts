// The pages that the navigation lists: the key that follows `g`, and the outline of an icon.
export const PLACES = [
  { name: "Overview", href: "/", key: "o", icon: "M1.5 8.5h3l2-5.5 3 10 2-4.5h3" },
  { name: "Topics", href: "/topics", key: "t", icon: "M2 4h12M2 8h8M2 12h10" },
  {
    name: "Groups",
    href: "/groups",
    key: "g",
    icon: "M6 7.5a2.3 2.3 0 1 0 0-4.6 2.3 2.3 0 0 0 0 4.6M1.5 13.5c.3-4.7 8.7-4.7 9 0M11 3.2c2 .6 2 3.4 0 4M12.5 10c1.2.6 1.9 1.8 2 3.5",
  },
  {
    name: "Data flow",
    href: "/flow",
    key: "f",
    icon: "M1.5 3.5C5 3.5 4 8 7 8h2c3 0 2-4.5 5.5-4.5M1.5 12.5C5 12.5 4 8 7 8M9 8c3 0 2 4.5 5.5 4.5",
  },
  { name: "SQL", href: "/sql", key: "q", icon: "M2.5 4l4 4-4 4M8.5 12.5h5" },
  { name: "Transactions", href: "/transactions", key: "x", icon: "M2 5h11l-2.5-2.5M14 11H3l2.5 2.5" },
  {
    name: "Schemas",
    href: "/schemas",
    key: "s",
    icon: "M6 2.5C2.5 2.5 5.5 8 2 8c3.5 0 .5 5.5 4 5.5M10 2.5c3.5 0 .5 5.5 4 5.5-3.5 0-.5 5.5-4 5.5",
  },
  {
    name: "Security",
    href: "/security",
    key: "a",
    icon: "M8 1.5l5.5 2v4c0 3.5-2.5 6-5.5 7-3-1-5.5-3.5-5.5-7v-4z",
  },
  {
    name: "Cluster",
    href: "/cluster",
    key: "c",
    icon: "M2 2.5h12v4.5H2zM2 9h12v4.5H2zM4.5 4.75h.5M4.5 11.25h.5",
  },
];

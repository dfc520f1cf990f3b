// What pages are made of.
export * from "./Csv";
export * from "./Dialog";
export * from "./fields";
export * from "./hooks";
export * from "./parts";
export * from "./Plan";
export * from "./Table";
export * from "./toast";

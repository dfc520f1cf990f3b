// The messages of a topic.
export const Messages = (_: { topic: string }) => null;

// Jumps to any topic, group or page.
export const Palette = () => null;

// Which page an address names.
export const Routes = () => null;

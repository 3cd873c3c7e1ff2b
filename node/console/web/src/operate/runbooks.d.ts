// The Markdown of the runbooks by their names, which the bundler provides.

declare module "runbooks" {
  const pages: Record<string, string>;
  export default pages;
}

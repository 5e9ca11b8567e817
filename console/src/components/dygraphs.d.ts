// Debian's dygraphs has no type declarations. These cover what Chart.tsx uses.
declare module "dygraphs/dygraph.min.js" {
  export default class Dygraph {
    static PLUGINS: unknown[];
    static Plugins: { Legend: unknown };
    constructor(element: HTMLElement, rows: unknown[], options: object);
    updateOptions(options: object): void;
    resize(): void;
    destroy(): void;
  }
}

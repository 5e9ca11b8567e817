// React is a CommonJS module, so each element would be a call through its namespace.
// As constants, these functions get names of one or two letters in the bundle.
import runtime from "react/jsx-runtime";

export const { Fragment, jsx, jsxs } = runtime;

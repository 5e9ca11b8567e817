// The bundler takes this file for the console's imports of "react", because tsconfig.json lists it after the types.
//
// React is a CommonJS module, so each use of a hook would be a call through its namespace.
// As constants, these functions get names of one or two letters in the bundle.
import React from "/usr/share/nodejs/react/index.js";

export const {
  Children, Component, Fragment, cloneElement, createContext, memo, useCallback, useContext, useEffect, useId,
  useLayoutEffect, useMemo, useRef, useState, useSyncExternalStore,
} = React;

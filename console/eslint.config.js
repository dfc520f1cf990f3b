// Lints TypeScript that is not in eslint-exempt.txt. That list has the files that are older than this check; it only shrinks.
import { readFileSync } from "node:fs";
import parser from "@babel/eslint-parser";
import js from "@eslint/js";
import hooks from "eslint-plugin-react-hooks";

const exempt = readFileSync(new URL("eslint-exempt.txt", import.meta.url), "utf8")
  .trim()
  .split("\n");

// typescript-eslint needs the compiler's API, which TypeScript 7 does not have. Babel only parses.
const typescript = (files, plugins) => ({
  files,
  languageOptions: { parser, parserOptions: { requireConfigFile: false, babelOptions: { parserOpts: { plugins } } } },
  plugins: { "react-hooks": hooks },
  rules: {
    ...js.configs.recommended.rules,
    ...hooks.configs.recommended.rules,
    // tsc checks these, and knows types.
    "no-undef": "off",
    "no-unused-vars": "off",
    "no-redeclare": "off",
  },
});

export default [
  { ignores: ["dist", ...exempt] },
  typescript(["**/*.ts"], ["typescript"]),
  typescript(["**/*.tsx"], ["typescript", "jsx"]),
];

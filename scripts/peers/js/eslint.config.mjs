import js from "@eslint/js";

// tsc reports undefined names, and knows those of Node.js.
export default [js.configs.recommended, {rules: {"no-undef": "off"}}];

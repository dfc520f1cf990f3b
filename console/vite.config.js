// One script and one style sheet under fixed names, since the binary embeds them by name.
import { defineConfig } from "vite";

const node = process.env.CONSOLE_URL ?? "http://127.0.0.1:8080";

export default defineConfig({
  base: "/ui/",
  build: {
    cssCodeSplit: false,
    modulePreload: false,
    chunkSizeWarningLimit: 1000,
    reportCompressedSize: false,
    rolldownOptions: {
      output: { entryFileNames: "app.js", assetFileNames: "app[extname]", codeSplitting: false },
      // "use client" means nothing without a server that renders.
      onwarn: (warning, warn) => warning.code === "MODULE_LEVEL_DIRECTIVE" || warn(warning),
    },
  },
  // The Host header stays the browser's, so that the node sees a request from its own origin.
  server: { proxy: { "/api": { target: node, changeOrigin: false }, "/ui/icon.svg": node } },
});

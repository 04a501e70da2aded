import { defineConfig } from "vite";

// "npm run dev" forwards API calls to the node at KILONOVA_URL. It does not verify the node's
// certificate, so use it only with a test cluster.
const node = { target: process.env.KILONOVA_URL ?? "https://127.0.0.1:8774", secure: false, ws: true };

export default defineConfig({
  base: "/ui/",
  cacheDir: ".cache/vite",
  build: {
    outDir: ".cache/dist",
    target: "es2022",
    cssCodeSplit: false, // Pages use each other's classes, whichever is loaded first.
    assetsInlineLimit: 0,
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    chunkSizeWarningLimit: Infinity, // A Go test limits the compressed size of the first load.
    rollupOptions: {
      // Libraries mark modules with "use client" for server rendering, which does not apply here.
      onwarn: (warning, warn) => warning.code === "MODULE_LEVEL_DIRECTIVE" || warn(warning),
    },
  },
  optimizeDeps: { esbuildOptions: { target: "es2022" } },
  server: { host: "127.0.0.1", proxy: { "^/(?!ui(/|$))": node }, fs: { allow: [".."] } },
});

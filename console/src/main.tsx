// Where the console starts.
import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { Router } from "wouter";
import "uplot/dist/uPlot.min.css";
import "./style.css";
import "./layout.css";
import "./operations.css";
import { queries } from "./api";
import { App } from "./App";

createRoot(document.getElementById("root")!).render(
  <QueryClientProvider client={queries}>
    <Router base="/ui">
      <App />
    </Router>
  </QueryClientProvider>,
);

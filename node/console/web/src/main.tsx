// Starts the console.

import { QueryClientProvider } from "@tanstack/react-query";
import { createRoot } from "react-dom/client";
import { App } from "./App";
import { statusOf } from "./api/errors";
import { queries } from "./api/queries";
import { loadSession, reloadWhenUserChanges, session, signIn, takeReturnPath } from "./session";
import { Failure } from "./ui/States";
import { uploads } from "./uploads/queue";

async function start(element: HTMLElement): Promise<void> {
  const { origin = location.origin } = element.dataset;
  // The server accepts changes only from its configured address.
  if (origin !== location.origin) return location.replace(origin + location.pathname + location.search);
  const root = createRoot(element);
  try {
    await loadSession();
  } catch (error) {
    return statusOf(error) === 401 ? signIn() : root.render(<Failure error={error} retry={() => location.reload()} />);
  }
  history.replaceState(null, "", takeReturnPath());
  reloadWhenUserChanges();
  uploads.restore(session.user ?? "root");
  root.render(
    <QueryClientProvider client={queries}>
      <App />
    </QueryClientProvider>,
  );
}

const element = document.getElementById("app");
if (element) void start(element);

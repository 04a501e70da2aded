// Logging in through an OpenID Connect provider. The provider's pages run in a popup window, so this
// page keeps its forms. The popup hands the authorization code back, and the node exchanges it.

import { useQuery } from "@tanstack/react-query";
import { useEffect, useRef, useState } from "react";
import { identity, readJson, send } from "../api/http";
import { poll } from "../api/query";
import { Button, Notice } from "../components";
import { messageOf } from "../format";
import { loginWithToken } from "./login";

interface Provider {
  id: string;
  display_name: string;
}

/** The query of the address to which the provider sent the popup back. */
type Answer = Partial<Record<"state" | "code" | "iss" | "error" | "error_description", string>>;

// A channel works even when the provider's pages cut the popup off from its opener.
const channelName = "kilonova.sso";
type Message = { answer: Answer; path: string } | { received: string };

export const callbackPrefix = "/ui/sso/";
export const redirectUriOf = (provider: string) => location.origin + callbackPrefix + provider;

/**
 * Waits for the answer with the given state. Answers to other logins are ignored. An answer at another
 * provider's path is refused, because its code must not be sent to this provider (a mix-up attack).
 */
function answerTo(provider: Provider, state: string, signal: AbortSignal): Promise<Answer> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const channel = new BroadcastChannel(channelName);
    signal.addEventListener("abort", () => {
      channel.close();
      reject(new Error("The login was cancelled."));
    });
    channel.onmessage = ({ data }: MessageEvent<Message>) => {
      if (!("answer" in data) || data.answer.state !== state) return;
      channel.postMessage({ received: state } satisfies Message);
      channel.close();
      if (data.path === callbackPrefix + provider.id) resolve(data.answer);
      else
        reject(new Error(`The answer did not come from ${provider.display_name}, so the login was stopped.`));
    };
  });
}

async function loginThrough(provider: Provider, signal: AbortSignal): Promise<void> {
  // Browsers allow a popup only directly after a click, so it opens before its address is known.
  const popup = window.open("", "_blank", "popup,width=520,height=680");
  if (!popup) throw new Error("The browser blocked the login window. Allow pop-ups for this site.");
  popup.opener = null;
  const base = `${identity}/auth/sso/${encodeURIComponent(provider.id)}`;
  const redirectUri = redirectUriOf(provider.id);
  try {
    const { authorization } = await readJson<{
      authorization: { url: string; state: string; code_verifier: string };
    }>(await send("POST", `${base}/begin`, { body: { redirect_uri: redirectUri }, signal }));
    popup.location.replace(authorization.url);
    const { code, iss, error, error_description } = await answerTo(provider, authorization.state, signal);
    if (!code) {
      throw new Error(
        `${provider.display_name} refused the login: ${error_description ?? error ?? "no code"}`,
      );
    }
    const body = { code, iss, code_verifier: authorization.code_verifier, redirect_uri: redirectUri };
    const response = await send("POST", `${base}/finish?session`, { body, signal });
    await loginWithToken(response.headers.get("X-Subject-Token") ?? "", provider.id);
  } finally {
    popup.close();
  }
}

/** A button for each enabled provider, or only for the given one. */
export function SsoButtons({ only }: { only?: string }) {
  const providers = useQuery({
    queryKey: ["login providers"],
    queryFn: async ({ signal }) =>
      (await readJson<{ providers: Provider[] }>(await send("GET", `${identity}/auth/sso`, { signal })))
        .providers,
    refetchInterval: (query) => (query.state.error ? poll.normal : poll.slow),
  });
  const attempt = useRef<AbortController>(null);
  const [waitingFor, setWaitingFor] = useState<Provider>();
  const [error, setError] = useState<string>();
  useEffect(() => () => attempt.current?.abort(), []);

  const start = (provider: Provider) => {
    attempt.current?.abort();
    const { signal } = (attempt.current = new AbortController());
    setWaitingFor(provider);
    setError(undefined);
    loginThrough(provider, signal)
      .catch((failure: unknown) => signal.aborted || setError(messageOf(failure)))
      .finally(() => signal.aborted || setWaitingFor(undefined));
  };

  if (!providers.data) {
    return providers.error && <Notice tone="warn">{messageOf(providers.error)}</Notice>;
  }
  const shown = providers.data.filter((provider) => !only || provider.id === only);
  if (shown.length === 0) {
    return only && <Notice tone="warn">The identity provider {only} was disabled or removed.</Notice>;
  }
  return (
    <div className="form">
      {shown.map((provider) => (
        <Button key={provider.id} variant={only ? "primary" : "secondary"} onClick={() => start(provider)}>
          <span className="clip" style={{ maxWidth: "100%" }}>
            Log in with {provider.display_name}
          </span>
        </Button>
      ))}
      {waitingFor && (
        <p className="muted" role="status">
          Finish the login in the window of {waitingFor.display_name}. If you closed it, use the button again.
        </p>
      )}
      {error && <Notice tone="bad">{error}</Notice>}
    </div>
  );
}

/** The page that the provider sends the popup back to. */
export function SsoCallback() {
  const [answer] = useState<Answer>(() => Object.fromEntries(new URLSearchParams(location.search)));
  const [status, setStatus] = useState<"waiting" | "received" | "unclaimed">("waiting");
  useEffect(() => {
    const path = location.pathname;
    history.replaceState(null, "", path); // keeps the code out of the browser's history
    const channel = new BroadcastChannel(channelName);
    const timer = setTimeout(() => setStatus("unclaimed"), 5000);
    channel.onmessage = ({ data }: MessageEvent<Message>) => {
      if (!("received" in data) || data.received !== answer.state) return;
      clearTimeout(timer);
      setStatus("received");
      window.close();
    };
    channel.postMessage({ answer, path } satisfies Message);
    return () => {
      clearTimeout(timer);
      channel.close();
    };
  }, [answer]);
  return (
    <main className="login">
      <title>Single sign-on · Kilonova</title>
      <h1 className="brand">Single sign-on</h1>
      <p role="status">
        {status === "waiting" && "Returning to Kilonova…"}
        {status === "received" && "You can close this window."}
        {status === "unclaimed" && (
          <>
            No page is waiting for this login. <a href="/ui/">Start again from the login page.</a>
          </>
        )}
      </p>
    </main>
  );
}

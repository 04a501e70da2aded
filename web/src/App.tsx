import { queryClient } from "./api/query";
import { LoginAgain, LoginPage } from "./auth/LoginPage";
import { currentSession, onSessionChange, scopeOf, useOptionalSession } from "./auth/session";
import { callbackPrefix, SsoCallback } from "./auth/sso";
import { RemedyButtonContext } from "./components";
import { LazyRemedyButton } from "./shell/LazyRemedyButton";
import { Shell } from "./shell/Shell";

// Data that was read for one user or project must never be shown for another.
const scope = () => {
  const session = currentSession();
  return session && scopeOf(session);
};
let cachedScope = scope();
onSessionChange(() => {
  if (scope() !== cachedScope) queryClient.clear();
  cachedScope = scope();
});

export function App() {
  const session = useOptionalSession();
  if (location.pathname.startsWith(callbackPrefix)) return <SsoCallback />;
  if (!session) return <LoginPage />;
  return (
    <RemedyButtonContext value={LazyRemedyButton}>
      <Shell key={scopeOf(session)} />
      {session.expired && <LoginAgain session={session} />}
    </RemedyButtonContext>
  );
}

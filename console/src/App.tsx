// The frame: who is signed in, the navigation, and the page that the address names.
import { Component, type ReactNode, useEffect, useRef } from "react";
import { Link, useLocation } from "wouter";
import { send, useGet } from "./api";
import { Proposals } from "./changes";
import { Keys } from "./Keys";
import { Routes } from "./pages/Routes";
import { Palette } from "./Palette";
import { usePlaces } from "./permissions";
import { type Session, SignIn } from "./SignIn";
import { switchTheme, useTheme } from "./theme";
import { Failure, Loaded, Page, Toasts, toast } from "./ui";

export function App() {
  const session = useGet<Session>("/session");
  if (!session.data)
    return (
      <main>
        <Page title="Console">
          <Loaded query={session}>{() => null}</Loaded>
        </Page>
      </main>
    );
  return session.data.needs_sign_in && !session.data.user ? (
    <SignIn session={session.data} />
  ) : (
    <Frame session={session.data} />
  );
}

/** Loads the page anew afterwards, so that nothing of this user's stays in memory. */
function signOut() {
  send("DELETE", "/session").then(
    () => location.reload(),
    (error: Error) => toast(error.message, "bad"),
  );
}

function Frame({ session }: { session: Session }) {
  const [here] = useLocation();
  const theme = useTheme();
  const places = usePlaces();
  const main = useRef<HTMLElement>(null);
  const before = useRef(here);
  useEffect(() => {
    if (before.current === here) return;
    before.current = here;
    main.current?.focus();
    main.current?.scrollTo(0, 0);
  }, [here]);
  return (
    <div className="frame">
      <header className="side">
        <a className="skip" href="#main">
          Skip to content
        </a>
        <Link className="brand" href="/">
          <img src="/ui/icon.svg" alt="" width={22} height={22} />
          Gracchus
        </Link>
        <Palette />
        <nav aria-label="Main">
          {places.map(({ name, href, icon }) => (
            <Link key={href} href={href} aria-current={`/${here.split("/")[1]}` === href ? "page" : undefined}>
              <svg className="icon" viewBox="0 0 16 16" aria-hidden>
                <path d={icon} />
              </svg>
              {name}
            </Link>
          ))}
        </nav>
        <div className="side-foot">
          <Keys />
          <button className="quiet" onClick={switchTheme}>
            {theme === "dark" ? "Light" : "Dark"} theme
          </button>
          {session.mechanisms.length > 0 && (
            <button className="quiet" onClick={signOut}>
              Sign out {session.user}
            </button>
          )}
        </div>
      </header>
      <main id="main" ref={main} tabIndex={-1}>
        <Contained key={here}>
          <Routes />
        </Contained>
        <Toasts />
      </main>
      <Proposals />
    </div>
  );
}

/** A page that fails leaves the navigation standing. */
class Contained extends Component<{ children: ReactNode }, { error?: Error }> {
  state: { error?: Error } = {};
  static getDerivedStateFromError = (error: Error) => ({ error });
  render() {
    const { error } = this.state;
    return error ? (
      <Page title="Page failed to load">
        <Failure error={error} />
      </Page>
    ) : (
      this.props.children
    );
  }
}

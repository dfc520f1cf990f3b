// Signing in with what the cluster accepts. The address stays, so a shared link leads on to its page.
import { useMutation } from "@tanstack/react-query";
import { useEffect, useState } from "react";
import { post, queries } from "./api";
import { Failure, TextField } from "./ui";

export interface Session {
  user: string | null;
  mechanisms: ("password" | "token")[];
  needs_sign_in: boolean;
}

export function SignIn({ session }: { session: Session }) {
  const [mechanism, setMechanism] = useState(session.mechanisms[0] ?? "password");
  const [user, setUser] = useState("");
  const [secret, setSecret] = useState("");
  const other = session.mechanisms.find((offered) => offered !== mechanism);
  const signIn = useMutation({
    mutationFn: () => post("/session", mechanism === "token" ? { token: secret.trim() } : { user, password: secret }),
    onSuccess: () => queries.invalidateQueries({ queryKey: ["/session"] }),
  });
  useEffect(() => {
    document.title = "Sign in · Gracchus";
    // Who signs in next must not see what the last one was shown.
    queries.removeQueries({ predicate: ({ queryKey }) => queryKey[0] !== "/session" });
  }, []);
  return (
    <main className="sign-in">
      <form
        className="card stack"
        onSubmit={(event) => {
          event.preventDefault();
          signIn.mutate();
        }}
      >
        <h1 className="row">
          <img src="/ui/icon.svg" alt="" width={26} height={26} />
          Sign in to Gracchus
        </h1>
        <p className="muted">Use your Kafka credentials. The cluster's ACLs determine your access.</p>
        {mechanism === "password" ? (
          <>
            <TextField label="User" autoFocus required autoComplete="username" value={user} onChange={setUser} />
            <TextField
              label="Password"
              type="password"
              required
              autoComplete="current-password"
              value={secret}
              onChange={setSecret}
            />
          </>
        ) : (
          <TextField
            label="Token"
            type="password"
            autoFocus
            required
            hint="An OAuth access token"
            value={secret}
            onChange={setSecret}
          />
        )}
        <Failure error={signIn.error} />
        <button className="primary" disabled={signIn.isPending}>
          Sign in
        </button>
        {other && (
          <button
            type="button"
            className="quiet"
            onClick={() => {
              setMechanism(other);
              setSecret("");
            }}
          >
            Use a {other} instead
          </button>
        )}
      </form>
    </main>
  );
}

// The parts that all views are made of: the header, cards, the search field and tabs.

import { type ReactNode, useEffect, useRef, useState } from "react";
import { Link } from "wouter";
import { navigate, useSearch } from "wouter/use-browser-location";
import { session } from "../session";
import { Store, useStore } from "../store";
import { t } from "../text/language";
import { Icon } from "./Icon";

const SEARCH_DELAY_MS = 300;

/** Whether the navigation is shown on a narrow screen. */
export const isMenuOpen = new Store(false);

export function useParameter(name: string): string {
  return new URLSearchParams(useSearch()).get(name) ?? "";
}

/** The URL of this view with other parameters. An empty value removes one. */
export function withParameters(changes: Record<string, string>): string {
  const parameters = new URLSearchParams(location.search);
  for (const [name, value] of Object.entries(changes)) {
    if (value) parameters.set(name, value);
    else parameters.delete(name);
  }
  return parameters.size > 0 ? `${location.pathname}?${parameters}` : location.pathname;
}

export function Header(props: { title: string; heading?: ReactNode; children?: ReactNode }): ReactNode {
  const isOpen = useStore(isMenuOpen);
  useEffect(() => {
    document.title = `${props.title} · ${session.site}`;
  }, [props.title]);
  return (
    <header>
      <button
        type="button"
        className="bare menu-button"
        aria-label={t("Menu")}
        aria-expanded={isOpen}
        onClick={() => isMenuOpen.set(!isOpen)}
      >
        <Icon name="menu" />
      </button>
      <h1>{props.heading ?? props.title}</h1>
      {props.children}
    </header>
  );
}

export function Page(props: { title: string; tools?: ReactNode; children: ReactNode }): ReactNode {
  return (
    <>
      <Header title={props.title}>{props.tools}</Header>
      {/* biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll the view */}
      <div className="body" tabIndex={0}>
        {props.children}
      </div>
    </>
  );
}

/** `span` is the width in twelfths of a wide screen. */
export function Card(props: { title: string; span?: 5 | 6 | 7; tools?: ReactNode; children: ReactNode }): ReactNode {
  return (
    <section className={`card span-${props.span ?? 12}`} aria-label={props.title}>
      <div className="row">
        <h2>{props.title}</h2>
        {props.tools}
      </div>
      {props.children}
    </section>
  );
}

/** A field that keeps its text in the parameter `q` of the URL. The key `/` puts the cursor into it. */
export function Search({ label }: { label: string }): ReactNode {
  const [applied, input] = [useParameter("q"), useRef<HTMLInputElement>(null)];
  const [draft, setDraft] = useState<string>();
  useEffect(() => {
    if (draft === undefined) return;
    const apply = (): void => {
      navigate(withParameters({ q: draft, file: "" }), { replace: applied !== "" });
      setDraft(undefined);
    };
    const timer = setTimeout(apply, SEARCH_DELAY_MS);
    return () => clearTimeout(timer);
  }, [draft, applied]);
  useEffect(() => {
    const focus = (event: KeyboardEvent): void => {
      const isTyping =
        event.target instanceof Element && event.target.closest("input, textarea, select, [role=dialog]");
      if (event.key !== "/" || isTyping) return;
      event.preventDefault();
      input.current?.focus();
    };
    addEventListener("keydown", focus);
    return () => removeEventListener("keydown", focus);
  }, []);
  return (
    <label className="search">
      <Icon name="search" />
      <input
        ref={input}
        type="search"
        aria-label={label}
        placeholder={label}
        value={draft ?? applied}
        onChange={(event) => setDraft(event.target.value)}
      />
      <kbd>/</kbd>
    </label>
  );
}

/** Keeps the items whose text contains what is in the search field. */
export function useFilter(): <T>(items: T[], text: (item: T) => string) => T[] {
  const fold = (text: string): string =>
    text
      .normalize("NFKD")
      .replace(/[\u0300-\u036f]/g, "")
      .toLowerCase();
  const parts = fold(useParameter("q").trim()).split("*");
  return (items, text) => items.filter((item) => parts.every((part) => fold(text(item)).includes(part)));
}

/** The tab that the parameter names, or else `initial`, or else the first. */
export function useTab<K extends string>(parameter: string, tabs: Record<K, string>, initial?: K): [K, ReactNode] {
  const [names, wanted] = [Object.keys(tabs) as K[], useParameter(parameter)];
  const current = names.find((name) => name === wanted) ?? initial ?? (names[0] as K);
  const links = (
    <div className="tabs">
      {names.map((name) => (
        <Link key={name} replace href={withParameters({ [parameter]: name })} aria-current={name === current}>
          {tabs[name]}
        </Link>
      ))}
    </div>
  );
  return [current, links];
}

// Starts the console: signs in, draws the top bar, and shows the screen that the address names.

import { followSharedToken, get, onStaleLogin } from "./core/api.js";
import { byId, h, patch } from "./core/dom.js";
import { currency, money } from "./core/format.js";
import { may } from "./core/rights.js";
import { guardSession, signOut } from "./core/session.js";
import { brand, loadSite, site } from "./core/site.js";
import { changed, store, watch } from "./core/store.js";
import { follow, isStreaming } from "./core/stream.js";
import { every, keepLoaded } from "./core/tasks.js";
import { barText } from "./protection/words.js";
import { ROUTES } from "./routes.js";
import { renewLogin } from "./security/fresh-login.js";
import { isFromMail, signIn, takeTokenFromLink } from "./sign-in.js";
import { resumeBets } from "./trading/bets.js";
import { badge, button, heading, link, notice } from "./ui/parts.js";

const BAR_POLL_MS = 30000;

const [bar, main, barred] = [byId("bar"), byId("screen"), h("div", { id: "barred", role: "status" })];
let visit = new AbortController();

const currentPath = () => location.hash.slice(1).replace(/\/$/, "");
const tabs = () => ROUTES.filter((route) => route.tab && may(route.right));
/** @param {typeof ROUTES[0]} tab */
const isCurrent = ({ path }) => currentPath().startsWith(path);

function drawBar() {
  const { me, account, live, problem } = store;
  const inCluster = Boolean(tabs().find(isCurrent)?.isCluster);
  const other = tabs().find(({ isCluster = false }) => isCluster !== inCluster);
  patch(bar,
    brand(),
    h("nav", { class: "tabs", "aria-label": "Main" },
      tabs().filter(({ isCluster = false }) => isCluster === inCluster)
        .map((route) => link(route.tab, `#${route.path}`, isCurrent(route))),
      other && h("a", { href: `#${other.path}`, class: "area" }, inCluster ? "Business" : "Cluster"),
      h("a", { href: "/docs", class: "wide" }, "API")),
    h("div", "row",
      h("span", { role: "status" },
        isStreaming() && (live ? badge("Live", "good") : problem && badge("Offline", "warn"))),
      h("span", "muted name wide", account?.name ?? me.user ?? "Operator"),
      account && h("span", { title: "Available to bet" },
        h("b", { id: "balance" }, money(account.available)), " ", h("small", "muted", currency.currency)),
      button("Sign out", leave)));
  patch(barred, store.bar && notice([h("b", "", store.bar), " You can still withdraw. ", link("Details", "#/limits")],
    "warn"));
}

async function loadBar() {
  store.bar = barText(await get("/accounts/me/limits"));
}

function leave() {
  history.replaceState(null, "", "#");
  signOut();
}

function showScreen() {
  // Without a second factor, the only tab is the one that enrols it.
  const isHome = ["", "/sign-in", "/register", "/forgot"].includes(currentPath());
  const home = tabs().find(({ isCluster }) => !isCluster || may("operate"));
  if (isHome || store.me.needs_factor) history.replaceState(null, "", `#${home?.path}`);
  visit.abort();
  visit = new AbortController();
  for (const dialog of document.querySelectorAll("dialog")) dialog.close();
  const root = h("div", "stack");
  main.replaceChildren(barred, root);
  main.focus({ preventScroll: true });
  scrollTo(0, 0);
  document.title = `${tabs().find(isCurrent)?.tab ?? "Console"} · ${site.name}`;
  follow([]);
  drawBar();
  bar.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest", inline: "nearest" });
  changed();
  for (const route of ROUTES) {
    const match = new RegExp(`^${route.path}$`).exec(currentPath());
    if (!match) continue;
    if (may(route.right)) route.screen(root, visit.signal, match.slice(1));
    else root.append(heading("Not allowed", "You are signed in without the right to this screen."));
    return;
  }
  root.append(heading("Not found", "There is no screen at this address."));
}

/**
 * The second click of a double click would place a second bet, or hit what has moved under the pointer.
 * @param {MouseEvent} event
 */
function dropRepeatedClick(event) {
  const { detail, target } = event;
  if (detail > 1 && target instanceof Element && target.closest("button:not(.step), .ladder table")) {
    event.preventDefault();
    event.stopPropagation();
  }
}

async function start() {
  takeTokenFromLink();
  followSharedToken();
  addEventListener("click", dropRepeatedClick, { capture: true });
  addEventListener("hashchange", (event) => {
    if (!takeTokenFromLink()) return;
    event.stopImmediatePropagation();
    location.reload();
  });
  await loadSite();
  patch(bar, brand());
  await signIn(main);
  guardSession();
  onStaleLogin(renewLogin);
  addEventListener("hashchange", () => (isFromMail() ? location.reload() : showScreen()));
  const { signal } = new AbortController();
  if (store.account) {
    keepLoaded(signal, ["connected", "post", "account"], async () => (store.account = await get("/accounts/me")));
    keepLoaded(signal, ["connected", "limit"], loadBar);
    // No event marks the end of a bar. The next poll repeats a failed read.
    every(signal, BAR_POLL_MS, () => store.bar && loadBar().then(changed, () => {}));
    resumeBets();
  }
  showScreen();
  watch(signal, drawBar);
}

start();

// The API reference: loads `/openapi.json` and shows the operation that the address names.

import { byId, h, patch } from "../core/dom.js";
import { messageOf, word } from "../core/format.js";
import { button, card, empty, heading, link, loading, notice } from "../ui/parts.js";
import { methodBadge, operationPage } from "./operation.js";
import { inline, prose } from "./schema.js";

const root = byId("reference");

/** @param {Operation[]} operations @param {(title: string, members: Operation[]) => Child} render */
function grouped(operations, render) {
  const groups = [...new Set(operations.map(({ tags }) => tags[0]))].sort();
  return groups.map((group) => render(word(group), operations.filter(({ tags }) => tags[0] === group)));
}

/** @param {Operation[]} operations @param {string} filter */
function navigation(operations, filter) {
  const words = filter.toLowerCase().split(/\s+/);
  const found = operations.filter(({ method, path, summary, operationId }) =>
    words.every((part) => `${method} ${path} ${summary} ${operationId}`.toLowerCase().includes(part)));
  if (!found.length) return empty("No operation matches.");
  return grouped(found, (title, members) => [h("h2", "", title), members.map((operation) => {
    const address = `#${operation.operationId}`;
    return link([methodBadge(operation), word(operation.operationId)], address, address === location.hash);
  })]);
}

/** @param {OpenApi} api @param {Operation[]} operations */
function introduction({ info }, operations) {
  return [
    location.hash && notice("This address names no operation.", "warn"),
    heading("API reference", `Version ${info.version}`),
    prose("Any node accepts any request. Those under `/v1` need the header `Authorization: Bearer TOKEN`."),
    prose(info.description),
    grouped(operations, (title, members) => card(title, members.map((operation) => h("div", "property row",
      methodBadge(operation), link(operation.path, `#${operation.operationId}`),
      h("span", "muted", inline(operation.summary)))))),
  ];
}

/** @param {OpenApi} api */
function show(api) {
  const operations = Object.entries(api.paths).flatMap(([path, methods]) =>
    Object.entries(methods).map(([method, operation]) => ({ ...operation, path, method: method.toUpperCase() })));
  const filter = h("input", { type: "search", placeholder: "Filter operations", "aria-label": "Filter operations" });
  const [nav, article] = [h("nav", { "aria-label": "Operations" }), h("article", { tabindex: -1 })];
  const list = () => patch(nav, link("Introduction", "#", !location.hash), navigation(operations, filter.value));
  function route() {
    const chosen = operations.find(({ operationId }) => `#${operationId}` === location.hash);
    document.title = `${chosen ? `${chosen.method} ${chosen.path}` : "API reference"} · Stakehold`;
    article.replaceChildren(h("div", "stack", chosen ? operationPage(api, chosen) : introduction(api, operations)));
    list();
    nav.querySelector("[aria-current]")?.scrollIntoView({ block: "nearest" });
    article.focus();
    scrollTo(0, 0);
  }
  filter.oninput = list;
  addEventListener("hashchange", route);
  root.replaceChildren(h("div", "manual", h("div", "contents", filter, nav), article));
  route();
}

async function load() {
  root.replaceChildren(loading());
  try {
    const response = await fetch("/openapi.json");
    if (!response.ok) throw new Error(`status ${response.status}`);
    show(await response.json());
  } catch (error) {
    const text = `The reference cannot be loaded: ${messageOf(error)}.`;
    root.replaceChildren(notice([text, button("Try again", load)], "bad"));
  }
}

load();

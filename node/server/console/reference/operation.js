// One operation of the reference.

import { h } from "../core/dom.js";
import { badge, card } from "../ui/parts.js";
import { disclosure, example, fields, inline, property, prose, resolve } from "./schema.js";

const OPERATOR_ONLY = "Needs the operator's token, or staff whose role allows it.";
const PLACES = { path: "Path parameters", query: "Query parameters", header: "Headers" };
/** @type {Record<string, import("../ui/parts.js").Tone>} */
const TONES = { GET: "good", POST: "back", PUT: "warn", DELETE: "bad" };
/**
 * Examples for operations whose required fields alone make no useful request.
 * @type {Record<string, object>}
 */
const BODIES = {
  place: { runner: 1, side: "BACK", price: 350, size: 1000, reference: "bet-1" },
  cancel: { orders: [{ reference: "bet-1" }] },
  create_market: { event: 1, name: "Winner", runners: [{ name: "Home" }, { name: "Away" }] },
  update_market: { name: "Match odds" },
  settle: { winners: [1] },
  resettle: { winners: [2] },
  set_cap: { cap: 50000 },
};

/** @param {Operation} operation */
export const methodBadge = ({ method }) => badge(method, TONES[method]);

/** @param {OpenApi} api @param {Operation} operation */
function curl(api, { operationId, method, path, security, requestBody, responses }) {
  const url = location.origin + path.replace(/\{(\w+)\}/g, (_, name) => `$${name.toUpperCase()}`);
  const schema = requestBody?.content["application/json"].schema;
  const body = schema && JSON.stringify(BODIES[operationId] ?? example(api, schema));
  const flag = method !== "GET" ? `-X ${method} ` : responses[200]?.content?.["text/event-stream"] ? "-N " : "";
  return [
    `curl ${flag}"${url}"`,
    security && '-H "Authorization: Bearer $TOKEN"',
    body && "-H 'Content-Type: application/json'",
    body && `-d '${body.replaceAll("'", "'\\''")}'`,
  ].filter(Boolean).join(" \\\n  ");
}

/** @param {OpenApi} api @param {string} title @param {MediaTypes} [content] */
function bodies(api, title, content = {}) {
  return Object.entries(content).map(([media, { schema }]) => card(title, [
    schema && resolve(api, schema).description && h("div", "property muted", prose(resolve(api, schema).description)),
    schema && fields(api, schema),
  ], h("small", "muted", media)));
}

/** @param {OpenApi} api @param {Operation} operation */
function parameterCards(api, { parameters = [] }) {
  return Object.entries(PLACES).map(([place, title]) => {
    const rows = parameters.map((parameter) => resolve(api, parameter)).filter((parameter) => parameter.in === place)
      .map(({ name, schema, description, required }) => property(api, name, { ...schema, description }, required));
    return rows.length > 0 && card(title, rows);
  });
}

/** @param {OpenApi} api @param {Operation} operation */
function errors(api, { responses }) {
  return Object.entries(responses).filter(([status]) => !status.startsWith("2")).map(([status, response]) => {
    const schema = response.content?.["application/json"]?.schema;
    const summary = [h("b", "", status), " ", inline(response.description.replace(/Error codes: |\.$/g, ""))];
    return h("div", "property", schema ? disclosure(summary, () => fields(api, schema)) : summary);
  });
}

/** @param {OpenApi} api @param {Operation} operation */
export function operationPage(api, operation) {
  const { summary, path, description = "", security, requestBody, responses } = operation;
  const access = !security ? "No token" : description.includes(OPERATOR_ONLY) ? "Operator or staff" : "Any token";
  return [
    h("h1", "", inline(summary)),
    h("div", "row", methodBadge(operation), h("code", "path", path), badge(access)),
    prose(description.replace(OPERATOR_ONLY, "")),
    card("Example", h("pre", "pad", curl(api, operation))),
    h("div", "columns",
      h("div", "stack",
        bodies(api, "Body", requestBody?.content),
        parameterCards(api, operation)),
      h("div", "stack",
        Object.entries(responses).map(([status, { content }]) =>
          status.startsWith("2") && bodies(api, `Response ${status}`, content)),
        card("Errors", errors(api, operation)))),
  ];
}

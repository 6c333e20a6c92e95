// Renders JSON schemas. A nested one is built when it is opened, so recursive types are safe.

import { h } from "../core/dom.js";

const DEPTH_MAX = 6;
const LIMITS = {
  minimum: "min", maximum: "max", minLength: "min length", maxLength: "max length",
  minItems: "min items", maxItems: "max items", pattern: "pattern", default: "default",
};

/**
 * Text with `code` spans.
 * @param {string} text
 */
export const inline = (text) => text.split("`").map((part, index) => (index % 2 ? h("code", "", part) : part));

export const prose = (text = "") => text.split("\n\n").map((part) => part && h("p", "", inline(part)));

/** @template {{ $ref?: string }} Item @param {OpenApi} api @param {Item} item @returns {Item} */
export function resolve(api, item) {
  const [, , kind, name] = item.$ref?.split("/") ?? [];
  return { ...api.components[kind]?.[name], ...item, $ref: undefined };
}

/**
 * Follows a reference, merges `allOf`, and turns a choice between a type and null into `nullable`.
 * @param {OpenApi} api @param {Schema} given @returns {Schema}
 */
function flatten(api, given, depth = 0) {
  if (depth > DEPTH_MAX) return {};
  const { allOf, oneOf, ...own } = resolve(api, given);
  const choices = oneOf?.filter(({ type }) => type !== "null");
  if (oneOf && choices?.length === 1) {
    return { ...flatten(api, choices[0], depth + 1), ...own, nullable: oneOf.length > 1 };
  }
  return (allOf ?? []).map((part) => flatten(api, part, depth + 1)).reduce((all, part) => ({
    ...part, ...all, oneOf: all.oneOf ?? part.oneOf,
    properties: { ...all.properties, ...part.properties }, required: [all.required ?? [], part.required ?? []].flat(),
  }), { title: given.$ref?.split("/").pop(), ...own, oneOf });
}

/** @param {OpenApi} api @param {Schema} given @returns {string} */
function typeName(api, given, depth = 0) {
  if (depth > DEPTH_MAX) return "…";
  const { type = "any", title, items, oneOf, properties, additionalProperties: values, nullable } = flatten(api, given);
  const inner = (/** @type {Schema} */ schema) => typeName(api, schema, depth + 1);
  const names = oneOf?.map(inner) ?? [type].flat().map((name) => {
    if (name === "array" && items) return `array of ${inner(items)}`;
    if (name === "object" && typeof values === "object") return `map of ${inner(values)}`;
    return name === "object" && properties && title ? title : name;
  });
  return [...new Set(names), ...(nullable ? ["null"] : [])].join(" or ");
}

/** @param {Child} summary @param {() => Child} build */
export function disclosure(summary, build) {
  const details = h("details", "", h("summary", "", summary));
  details.addEventListener("toggle", () => details.append(h("div", "card", build())), { once: true });
  return details;
}

/** @param {OpenApi} api @param {string} name @param {Schema} given @param {boolean} [required] @returns {Child} */
export function property(api, name, given, required) {
  const schema = flatten(api, given);
  const inner = schema.items ? flatten(api, schema.items) : schema;
  const limits = Object.entries(LIMITS).filter(([key]) => schema[key] != null)
    .map(([key, label]) => `${label} ${typeof schema[key] === "object" ? JSON.stringify(schema[key]) : schema[key]}`);
  return h("div", "property",
    h("div", "row", h("b", "", name), h("small", "muted", [typeName(api, given), ...limits].join(" · ")),
      required && h("small", "ink-warn", "required")),
    prose(schema.description),
    inner.enum && h("div", "row", inner.enum.map((value) => h("code", "", String(value)))),
    (inner.properties || inner.oneOf) && disclosure(inner.oneOf ? "Alternatives" : "Fields", () => fields(api, inner)));
}

/** @param {OpenApi} api @param {Schema} given @returns {Child} */
export function fields(api, given) {
  const { properties = {}, required = [], oneOf = [] } = flatten(api, given);
  const names = Object.keys(properties).sort((a, b) => Number(required.includes(b)) - Number(required.includes(a)));
  const rows = [
    ...names.map((name) => property(api, name, properties[name], required.includes(name))),
    ...oneOf.map((choice, index) => property(api, index ? "or" : "either", choice)),
  ];
  return rows.length ? rows : h("p", "property muted", "No fields.");
}

/**
 * A value with the required fields.
 * @param {OpenApi} api @param {Schema} given @returns {unknown}
 */
export function example(api, given, depth = 0) {
  const schema = flatten(api, given);
  const stated = schema.example ?? schema.examples?.[0] ?? schema.enum?.[0];
  if (stated != null || depth > DEPTH_MAX) return stated;
  const inner = (/** @type {Schema} */ part) => example(api, part, depth + 1);
  if (schema.oneOf) return inner(schema.oneOf[0]);
  if (schema.items) return [inner(schema.items)];
  const { properties = {}, required = [] } = schema;
  const [type] = [schema.type].flat();
  if (type === "object") return Object.fromEntries(required.map((name) => [name, inner(properties[name])]));
  return type === "string" ? "text" : type === "boolean" || schema.minimum || 1;
}

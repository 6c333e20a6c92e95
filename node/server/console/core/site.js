// The operator's name, logo, colours and links.

import { send } from "./api.js";
import { byId, h } from "./dom.js";
import { currency } from "./format.js";

/** @type {Site} */
export const site = {
  name: "Stakehold", url: null, has_logo: false, colour: null, bar_colour: null, terms_url: null, help_url: null,
  public_markets: false, registration: null, has_mail: false, is_dev: false,
};

/**
 * Black or white, whichever is more legible on this colour.
 * @param {string} colour
 */
function inkOn(colour) {
  const [red, green, blue] = [1, 3, 5].map((at) => (parseInt(colour.slice(at, at + 2), 16) / 255) ** 2.2);
  return 0.2126 * red + 0.7152 * green + 0.0722 * blue > 0.18 ? "#000" : "#fff";
}

/** @param {string} text @param {string} href */
export const outerLink = (text, href) => h("a", { href, target: "_blank", rel: "noreferrer" }, text);

/** If the node does not answer, the defaults stay. */
export async function loadSite() {
  const read = (/** @type {string} */ path) => send("GET", path, undefined, { bearer: null }).catch(() => ({}));
  const [described, money] = await Promise.all([read("/site"), read("/currency")]);
  Object.assign(site, described);
  Object.assign(currency, money);
  document.title = site.name;
  for (const [name, colour] of [["primary", site.colour], ["bar", site.bar_colour]]) {
    if (!colour) continue;
    document.documentElement.style.setProperty(`--${name}`, colour);
    document.documentElement.style.setProperty(`--on-${name}`, inkOn(colour));
  }
  if (site.has_logo) document.querySelector("link[rel=icon]")?.setAttribute("href", "logo");
  byId("links").append(site.terms_url ? outerLink("Terms", site.terms_url) : "",
    site.help_url ? outerLink("Help", site.help_url) : "");
}

export const brand = () => h("a", { class: "brand", href: "#/" },
  h("img", { src: site.has_logo ? "logo" : "icon.svg", alt: "" }), h("span", "", site.name));

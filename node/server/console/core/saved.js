// Values that survive a reload of the tab, kept apart for each account.

import { store } from "./store.js";

/** @param {string} name */
const key = (name) => `stakehold.${store.account?.account}.${name}`;

/** @param {string} name @returns {any} `null` if nothing is saved. */
export const restore = (name) => JSON.parse(sessionStorage.getItem(key(name)) ?? "null");

/** @param {string} name @param {unknown} value */
export const save = (name, value) => sessionStorage.setItem(key(name), JSON.stringify(value));

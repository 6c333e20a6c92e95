// The browser's side of WebAuthn. Options and credentials travel in their JSON form.

import { link } from "../ui/parts.js";

/** The compiler's DOM types predate the JSON methods. */
const credentialClass = () => /** @type {any} */ (window.PublicKeyCredential);

/**
 * Why passkeys cannot work on this page, if they cannot.
 * @param {string} [host] The exchange's relying party id, once a node has named it.
 * @returns {Child}
 */
export function passkeyObstacle(host) {
  const { hostname, protocol, port } = location;
  if (host && !`.${hostname}`.endsWith(`.${host}`) && host !== "localhost") {
    return `Passkeys work only at ${host}. Open the console there.`;
  }
  if (["127.0.0.1", "[::1]"].includes(hostname)) {
    const local = `${protocol}//localhost${port && `:${port}`}`;
    return ["Passkeys do not work at an IP address. Open ", link(local, `${local}/console/`), " to use them."];
  }
  if (!isSecureContext || /^[\d.]+$|:/.test(hostname)) return "Passkeys need HTTPS and a host name, or localhost.";
  if (host === "localhost" && hostname !== host) {
    return "Passkeys work only at localhost until the operator sets passkey_origin to this address.";
  }
  return !credentialClass()?.parseRequestOptionsFromJSON && "This browser is too old for passkeys.";
}

/** @param {object} options From the start of an enrolment. */
export function createPasskey(options) {
  const publicKey = credentialClass().parseCreationOptionsFromJSON(options);
  return asJson(navigator.credentials.create({ publicKey }));
}

/** @param {object} options From the first step of a login. */
export const signWithPasskey = (options) =>
  asJson(navigator.credentials.get({ publicKey: credentialClass().parseRequestOptionsFromJSON(options) }));

/** @param {Promise<any>} ceremony @returns {Promise<object>} */
async function asJson(ceremony) {
  try {
    return (await ceremony).toJSON();
  } catch (error) {
    // A browser does not tell a page which of these it was.
    const isDeclined = error instanceof DOMException && error.name === "NotAllowedError";
    throw isDeclined ? new Error("No passkey was used: the request was cancelled or timed out.") : error;
  }
}

// Storage for reloads and further tabs. In a browser that forbids storage, a page works until it is reloaded.

/** @param {"token" | "theme"} name */
export function recall(name) {
  try {
    return localStorage.getItem(name);
  } catch {
    return null;
  }
}

/**
 * @param {"token" | "theme"} name
 * @param {string} value
 */
export function remember(name, value) {
  try {
    localStorage.setItem(name, value);
  } catch (error) {
    console.warn(`The browser does not store the ${name}.`, error);
  }
}

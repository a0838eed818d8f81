// Keeps the keyboard's place. A browser forgets it when the focused element is moved, drawn again,
// hidden or disabled, which the live page does all the time.

const places = new Map();   // For the page and each dialog: the focused element and its ancestors.
const layerOf = (element) => element.closest("dialog") || document.body;
const isUsable = (element) => element.isConnected && element.checkVisibility() && !element.disabled;

// For a part of the page that is no control: Tab goes on from there.
function focusPart(element, options) {
  if (element.tabIndex < 0) element.tabIndex = -1;
  element.focus(options);
}
function goTo(element) {
  element.scrollIntoView();
  focusPart(element, { preventScroll: true });
}
// Another button never gets the focus, since a second Enter would do something else there.
function restoreFocus() {
  const layer = [...document.querySelectorAll("dialog[open]")].at(-1) || document.body;
  const place = places.get(layer);
  const active = document.activeElement;
  if (!place || (active !== document.body && isUsable(active))) return;
  const nearest = place.find(isUsable);
  const label = place[0].getAttribute("aria-label");
  const twin = label && [...nearest.querySelectorAll("[aria-label]")]
    .find((each) => each.getAttribute("aria-label") === label && isUsable(each));
  focusPart(twin || nearest, { preventScroll: true });
}
addEventListener("focusin", ({ target }) => {
  const place = [];
  for (let each = target; each instanceof Element; each = each.parentElement) place.push(each);
  if (place.length > 0) places.set(layerOf(target), place);
});
// The visitor leaves the place, perhaps for one that takes no focus.
addEventListener("pointerdown", ({ target }) => places.delete(layerOf(target)));
addEventListener("keydown", ({ key, target }) => { if (key === "Tab") places.delete(layerOf(target)); });
new MutationObserver(restoreFocus).observe(document.body,
  { subtree: true, childList: true, attributeFilter: ["hidden", "disabled", "open", "class"] });

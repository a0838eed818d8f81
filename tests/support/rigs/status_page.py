"""What the tests of the status page share."""

import json
import os

from support.cleanup import wait_until

# The texts whose contrast is below WCAG 2.1 AA.
CONTRAST = """
(() => {
  const parse = (c) => c.match(/[\\d.]+/g).slice(0, 3).map(Number);
  const light = (c) => {
    const [r, g, b] = parse(c).map((v) => v / 255)
      .map((v) => v <= 0.03928 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4);
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const back = (e) => {
    for (; e; e = e.parentElement) {
      const colour = getComputedStyle(e).backgroundColor;
      if (colour !== "rgba(0, 0, 0, 0)") return colour;
    }
    return "rgb(255, 255, 255)";
  };
  const bad = [];
  for (const e of document.querySelectorAll("body *")) {
    const own = [...e.childNodes].some((n) => n.nodeType === 3 && n.data.trim());
    if (!own || e.offsetParent === null) continue;
    const [a, b] = [light(getComputedStyle(e).color), light(back(e))];
    const ratio = (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
    if (ratio < 4.5) bad.push(e.textContent.trim().slice(0, 40) + " " + ratio.toFixed(2));
  }
  return bad;
})()
"""


def keep(browser, name):
    """Saves a screenshot if OUTRIDER_SCREENSHOTS names a folder."""
    folder = os.environ.get("OUTRIDER_SCREENSHOTS")
    if folder:
        os.makedirs(folder, exist_ok=True)
        browser.screenshot(os.path.join(folder, name + ".png"))


def click(browser, selector):
    """With the mouse, once the element can be seen, is enabled and is covered by nothing."""
    place = f"""(e => {{
      if (!e?.checkVisibility() || e.disabled || e.ariaDisabled) return null;
      e.scrollIntoView({{ block: "center" }});
      const box = e.getBoundingClientRect();
      const [x, y] = [box.x + box.width / 2, box.y + box.height / 2];
      return e.contains(document.elementFromPoint(x, y)) ? {{ x, y }} : null;
    }})(document.querySelector({json.dumps(selector)}))"""
    browser.script("addEventListener('click', e => { window.hit = e.target; }, true)")
    hit = f"window.hit?.closest({json.dumps(selector)}) != null"

    def clicked():
        point = browser.script("window.hit = null; " + place)
        for kind in ("mousePressed", "mouseReleased") if point else ():
            browser.ask("Input.dispatchMouseEvent", type=kind, button="left", clickCount=1, **point)
        # The live page may have moved meanwhile, and then the click went elsewhere.
        return point and browser.script("window.hit?.isConnected === false || " + hit)

    wait_until(clicked, 30, f"a click on {selector}")


def enter(browser, selector, text):
    """Replaces the text of an input, and presses Enter."""
    browser.script(f"(e => {{ e.focus(); e.select(); }})(document.querySelector('{selector}'))")
    browser.ask("Input.insertText", text=text)
    press(browser, "Enter")


def press(browser, key, selector=None):
    """Presses Enter, Escape or Tab where the focus is, or on that element once it is usable."""
    focus = (
        "(e => e && !e.ariaDisabled && (e.focus(), document.activeElement === e))"
        f"(document.querySelector({json.dumps(selector)}))"
    )
    if selector:
        wait_until(lambda: browser.script(focus), 30, f"the focus on {selector}")
    code = {"Enter": 13, "Escape": 27, "Tab": 9}[key]
    for kind, typed in (("keyDown", "\r" if key == "Enter" else ""), ("keyUp", "")):
        browser.ask(
            "Input.dispatchKeyEvent", type=kind, key=key, text=typed, windowsVirtualKeyCode=code
        )


def has_focus(browser, selector):
    """True if the focus is on that element, or within it."""
    return browser.script(f"document.activeElement.closest({json.dumps(selector)}) !== null")


def is_on_screen(browser, selector):
    return browser.script(
        "(box => box.height > 0 && box.top >= 0 && box.bottom <= innerHeight)"
        f"(document.querySelector({json.dumps(selector)}).getBoundingClientRect())"
    )


def choose(browser, selector, value):
    """For the inputs whose pickers a headless browser does not draw."""
    browser.script(
        f"(e => {{ e.value = {json.dumps(value)};"
        " e.dispatchEvent(new Event('change', { bubbles: true })); })"
        f"(document.querySelector('{selector}'))"
    )


def resize(browser, width, height=800):
    browser.ask("Emulation.setScrollbarsHidden", hidden=True)
    browser.ask(
        "Emulation.setDeviceMetricsOverride",
        width=width,
        height=height,
        deviceScaleFactor=1,
        mobile=False,
    )
    wait_until(lambda: browser.script("innerWidth") == width, 20, "the new width")


def assert_fits(browser, name):
    """On a phone and a desktop, light and dark: nothing sticks out, and all text has contrast."""
    sticking_out = (
        "[...document.querySelectorAll('body *')].filter(e => e.checkVisibility() &&"
        " e.getBoundingClientRect().right > innerWidth).map(e => e.outerHTML.slice(0, 80))"
    )
    for width in (375, 1200):
        resize(browser, width)
        for dark in (True, False):
            browser.dark(dark)
            keep(browser, f"{name}-{width}-{'dark' if dark else 'light'}")
            assert browser.script(sticking_out) == [] and browser.script(CONTRAST) == []

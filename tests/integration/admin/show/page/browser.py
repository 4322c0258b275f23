"""Headless Chromium that can reach only 127.0.0.1, and the checks that every page must pass."""

import base64
import json
import os
import re
import shutil
import tempfile
import urllib.parse

from selenium import webdriver
from selenium.webdriver.chrome.service import Service
from selenium.webdriver.common.by import By

from tests.rig import SOON_S, until

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-background-networking",
         "--disable-component-update", "--disable-sync", "--disable-dev-shm-usage", "--no-proxy-server",
         "--hide-scrollbars", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
SCREENS = [("desktop", 1100, "light"), ("narrow", 320, "light"), ("phone", 390, "dark")]
# Chromium may not lay out the content of a closed <details> again for a new screen, so each is opened for the look.
OVERFLOWING = """const closed = [...document.querySelectorAll('details:not([open])')];
    closed.forEach(e => e.open = true);
    const found = [...document.querySelectorAll('html, body *:not(input, svg, path)')]
        .filter(e => e.getBoundingClientRect().right > arguments[0] + 1 || e.scrollWidth > e.clientWidth + 1)
        .map(e => e.outerHTML.slice(0, 80));
    closed.forEach(e => e.open = false);
    return found"""
# The page has no <u> of its own, and the tests' names and ids have one.
ACTIVE = """return [...document.querySelectorAll('*')]
    .filter(e => e.matches('script:not([src="live.js"]:empty), img, iframe, u')
        || e.getAttributeNames().some(name => name.startsWith('on')))
    .map(e => e.outerHTML)"""


def installed(program):
    path = shutil.which(program)
    assert path, f"{program} is not in PATH; run ./dev setup"
    return path


class Browser:
    def __init__(self, folder, case):
        self.folder = folder
        profile = case.enterContext(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        options = webdriver.ChromeOptions()
        options.binary_location = installed("chromium")
        for flag in [*FLAGS, f"--user-data-dir={profile}"]:
            options.add_argument(flag)
        if os.geteuid() == 0:
            options.add_argument("--no-sandbox")  # Chromium does not start as root otherwise
        # The default start page may be a search engine's. 4: open the listed addresses.
        start = {"restore_on_startup": 4, "startup_urls": ["about:blank"]}
        options.add_experimental_option("prefs", {"session": start})
        options.set_capability("goog:loggingPrefs", {"performance": "ALL", "browser": "ALL"})
        os.environ["no_proxy"] = "localhost,127.0.0.1"
        self.driver = webdriver.Chrome(service=Service(installed("chromedriver")), options=options)
        case.addCleanup(self.driver.quit)
        self.driver.set_page_load_timeout(SOON_S)

    def open(self, url):
        self.driver.get(url)

    def find(self, selector):
        return self.driver.find_element(By.CSS_SELECTOR, selector)

    def texts(self, selector):
        return self.driver.execute_script(
            "return [...document.querySelectorAll(arguments[0])].map(e => e.textContent.trim())", selector)

    def follow(self, selector):
        before = self.driver.current_url
        self.find(selector).click()
        until(lambda: self.driver.current_url != before
              and self.driver.execute_script("return document.readyState") == "complete")

    def search(self, text):
        self.find("#trace input").clear()
        self.find("#trace input").click()
        self.driver.execute_cdp_cmd("Input.insertText", {"text": text})
        self.follow("#trace button")

    def copy(self, selector):
        """The text that one click selects."""
        self.find(selector).click()
        return self.driver.execute_script("return getSelection().toString()")

    def check_requests(self):
        """Every request since the last check went to the server of the open page, and the browser blocked nothing."""
        home = urllib.parse.urljoin(self.driver.current_url, "/")
        events = [json.loads(entry["message"])["message"] for entry in self.driver.get_log("performance")]
        sent = [e["params"] for e in events if e["method"] == "Network.requestWillBeSent"]
        # The page before, of another server, may have asked for itself again.
        urls = {re.sub("^http://[^/]*@", "http://", r["request"]["url"]) for r in sent  # a login is part of its URL
                if r["type"] != "Fetch" or r["request"]["url"] != r["documentURL"].partition("#")[0]}
        assert home + "style.css" in urls, urls
        assert all(url.startswith((home, "data:")) for url in urls), urls
        complaints = [entry for entry in self.driver.get_log("browser") if entry["source"] != "network"]
        assert not complaints, complaints

    def show_on(self, screen, width, scheme):
        command = self.driver.execute_cdp_cmd
        command("Emulation.setDeviceMetricsOverride",
                {"width": width, "height": 800, "deviceScaleFactor": 1, "mobile": screen != "desktop"})
        command("Emulation.setEmulatedMedia", {"features": [{"name": "prefers-color-scheme", "value": scheme}]})

    def check(self, name):
        """Checks the open page on each screen, and saves NAME-SCREEN.png."""
        command, script = self.driver.execute_cdp_cmd, self.driver.execute_script
        backgrounds = set()
        for screen, width, scheme in SCREENS:
            self.show_on(screen, width, scheme)
            overflowing = script(OVERFLOWING, width)
            if overflowing or screen != "narrow":  # a screenshot takes longer than all the checks
                shot = command("Page.captureScreenshot", {"captureBeyondViewport": True, "optimizeForSpeed": True})
                (self.folder / f"{name}-{screen}.png").write_bytes(base64.b64decode(shot["data"]))
            assert not overflowing, (name, screen, overflowing)
            backgrounds.add(script("return getComputedStyle(document.body).backgroundColor"))
        assert len(backgrounds) == 2, f"light and dark look the same: {backgrounds}"
        assert not script(ACTIVE), script(ACTIVE)
        assert not script("return window.ran"), "a script ran"
        self.check_requests()

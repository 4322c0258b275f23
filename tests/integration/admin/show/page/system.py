"""The fixture of the tests with a browser: relmq's programs, each with a configuration that the test names."""

import shutil

from tests.rig import BUILD, ENV, Case

from .browser import Browser


class System(Case):
    def open_browser(self, name):
        """The screenshots stay in the build's folder of that name."""
        shutil.rmtree(BUILD / name, ignore_errors=True)
        (BUILD / name).mkdir()
        self.configure(serve={"cache": "0s"})
        self.browser = Browser(BUILD / name, self)
        return self.browser

    def insert(self, statement, rows):
        with self.session() as session, session.cursor() as cursor:
            cursor.executemany(statement, rows)

    def shell(self, config, command):
        return self.capture("bash", "-c", command, config=config, env={"PATH": f"{BUILD}:{ENV['PATH']}"}).stdout

    def page(self, config):
        """Starts `relmq serve`, logs the browser in, and returns the address of its page."""
        self.server = self.await_page(self.start("relmq", "serve", config=config))
        self.browser.open(f"http://anna:{self.page_password}@127.0.0.1:{self.port}/style.css")
        return f"http://127.0.0.1:{self.port}/"

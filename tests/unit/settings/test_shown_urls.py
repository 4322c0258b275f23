"""--show-config prints no user part and no query of a URL, and what it prints in their place does not load."""

import json

from tests.rig import Case


def consumer(**handler):
    return {"consumer": {"queues": [{"queue": "q", "handler": handler}]}}


class ShownUrls(Case):
    servers = ()

    def prepare(self):
        self.env = {"RELMQ_CONFIG": str(self.file)}

    def shown(self, config):
        said = self.capture("relmq", "--show-config", config=config)
        self.assertNotIn("s3cr", said.stdout + said.stderr)
        return json.loads(said.stdout)

    def test_each_word_of_a_command(self):
        words = {"https://h/a?token=s3cret&b=1": "https://h/a?(hidden)",
                 "--db=mysql://u:s3cret@h/d": "--db=mysql://(hidden)@h/d",
                 "amqp://s3cret@h?password=s3cret": "amqp://(hidden)@h?(hidden)",
                 'mysql://u:@/"\\s3cret@h/d': "mysql://(hidden)@h/d",
                 "mysql://u:s3cr?et@h/d": "mysql://(hidden)",
                 "https://h?to=a@b&token=s3cret": "https://(hidden)",
                 "curl 'http://h?s3cret' http://h/a http://h?s3cret\necho?":
                     "curl 'http://h?(hidden)' http://h/a http://h?(hidden)\necho?",
                 "a?b@c http://h/a": "a?b@c http://h/a"}
        shown = self.shown({"alerts": {"command": ["true", *words]}})
        self.assertEqual(shown["alerts"]["command"][1:], list(words.values()))

    def test_a_url_that_lacks_a_part_is_refused(self):
        url = "https://127.0.0.1/a?token=s3cret"
        for key, config in (("handler.url", consumer(kind="http", url=url)),
                            ("handler.command[1]", consumer(kind="exec", command=["true", "ftp://u:s3cret@h"])),
                            ("statements[0]", consumer(kind="sql", statements=[f"DO '{url}'"])),
                            ("management_url", {"rabbitmq": {"management_url": url}})):
            said = self.call("relmq", "--show-config", config=self.shown(config), status=2)
            self.assertIn(f"{key}: --show-config has put (hidden) in place of a part of the URL", said)

    def test_a_url_without_such_parts_loads_again(self):
        shown = self.shown(consumer(kind="http", url="https://127.0.0.1/a"))
        self.assertEqual(self.shown(shown), shown)

# The manual as a site: ./dev docs. README.md in this folder explains it.
site_name: relmq
docs_dir: ../../docs
site_dir: ../../build/docs
strict: true
use_directory_urls: false # links must also work in the file system
theme: {name: null, custom_dir: theme, locale: en, include_search_page: true, search_index_only: true}
hooks: [hooks.py]
markdown_extensions:
  - codehilite: {guess_lang: false} # by Pygments, when the site is built
  - sane_lists
  - toc: {anchorlink: true}

# hooks.py adds the parts API and Details.
nav:
  - Start:
      - Overview: README.md
      - TUTORIAL.md
  - Concepts:
      - CONCEPTS.md
      - GLOSSARY.md
      - GUARANTEES.md
      - LIMITS.md
  - Guides:
      - guides/WRITING.md
      - guides/EVENTS.md
      - guides/HANDLERS.md
      - guides/IDEMPOTENCY.md
      - guides/LANGUAGES.md
      - guides/TESTING.md
      - guides/AMQP_CLIENTS.md
      - guides/ORDER_AND_SCALE.md
      - guides/FAILURES.md
      - guides/SAGAS.md
      - guides/CHECKS.md
      - guides/ADOPTING.md
      - guides/FRAMEWORKS.md
      - guides/INSTALLING.md
      - guides/NO_BROKER.md
      - guides/PRODUCTION.md
      - guides/SERVICES.md
      - guides/MONITORING.md
      - guides/AUDIT.md
      - guides/BACKUPS.md
      - guides/CREDENTIALS.md
      - guides/ERASING.md
      - guides/UPGRADING.md
  - Reference:
      - CONFIGURATION.md
      - TROUBLESHOOTING.md
      - reference/OUTBOX.md
      - reference/SQL_HANDLERS.md
      - SQL_VALUES.md
      - reference/PROTOCOLS.md
      - reference/IDS.md
      - reference/FAILURE_RULES.md
      - reference/PARKING.md
      - reference/DATABASE.md
      - reference/RIGHTS.md
      - reference/SERVERS.md
      - reference/SEPARATION.md
      - C_LIBRARY.md
      - PERFORMANCE.md
      - CHANGELOG.md

# The manual as a site: `./dev site` builds it, and `./dev site serve` shows it.
#
# scripts/site/hooks.py lays the site out like the repository, so pages are named from its root.
site_name: Outrider
site_dir: build/site
strict: true
use_directory_urls: false
hooks: [scripts/site/hooks.py]
watch: [README.md]
exclude_docs: |
  /images/*.py
  __pycache__/
  /examples/*/node_modules/
  /examples/*/bin/
  /examples/*/build/
  /examples/*/target/

theme:
  name: readthedocs
  highlightjs: false # It would be loaded from another host.
  navigation_depth: 3
  sticky_navigation: false # It would scroll the search box out of sight.
extra_css: [scripts/site/site.css]
plugins: [search]

# With these extensions, lists, code blocks and anchors come out as they do on GitHub.
markdown_extensions:
  - mdx_truly_sane_lists
  - pymdownx.highlight:
      use_pygments: false
  - pymdownx.superfences
  - toc:
      permalink: "#"
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

validation:
  omitted_files: warn
  absolute_links: warn
  unrecognized_links: warn
  anchors: warn

nav:
  - Outrider: README.md
  - Main path:
      - docs/manual/tutorial.md
      - docs/manual/how-it-works.md
      - docs/manual/setting-up.md
      - docs/manual/writing-and-consuming.md
      - docs/manual/running.md
      - docs/manual/dead-letters.md
      - docs/manual/missing-events.md
      - docs/manual/troubleshooting.md
  - "Guides: Install and deploy":
      - docs/guides/installation.md
      - docs/guides/containers.md
      - docs/guides/kubernetes.md
      - docs/guides/managed-services.md
      - docs/guides/migration-tools.md
      - docs/guides/security.md
  - "Guides: Prepare a destination":
      - docs/guides/sinks/overview.md
      - docs/guides/sinks/kafka.md
      - docs/guides/sinks/rabbitmq.md
      - docs/guides/sinks/nats.md
      - docs/guides/sinks/sqs.md
      - docs/guides/sinks/webhook.md
      - docs/guides/schema-registry.md
  - "Guides: Start from what you have":
      - docs/guides/migrating.md
      - docs/guides/frameworks.md
      - docs/guides/snapshots.md
  - "Guides: Write your services":
      - docs/examples/README.md
      - docs/guides/cpp.md
      - docs/guides/embedding.md
      - docs/examples/order-service/README.md
      - docs/examples/parcel-service/README.md
      - docs/guides/scheduled-events.md
  - "Guides: Work without a replication slot":
      - docs/guides/polling.md
      - docs/guides/change-over.md
  - "Guides: Serve several tenants or brokers":
      - docs/guides/tenants.md
      - docs/guides/filters.md
  - "Guides: Change the database safely":
      - docs/guides/schema-changes.md
      - docs/guides/large-transactions.md
      - docs/guides/plugins.md
      - docs/guides/failover.md
      - docs/guides/moving-servers.md
  - "Guides: Follow your events":
      - docs/guides/verifying.md
      - docs/guides/spans.md
  - "Guides: Move to a new release":
      - docs/guides/upgrading.md
      - docs/CHANGELOG.md
  - Reference:
      - docs/reference/commands.md
      - docs/reference/configuration.md
      - docs/reference/sql-helpers.md
      - docs/reference/control-protocol.md
      - docs/reference/records.md
      - docs/reference/debezium.md
      - docs/reference/delivery.md
      - docs/reference/losing-events.md
      - docs/reference/dead-letters.md
      - docs/reference/receipts.md
      - docs/reference/recovery.md
      - docs/reference/without-receipts.md
      - docs/reference/metrics.md
      - docs/reference/alerts.md
      - docs/reference/errors.md
      - docs/reference/database.md
      - docs/reference/performance.md
      - docs/reference/audit.md
      - All pages: docs/README.md
  - Internals:
      - docs/internals/contributing.md
      - docs/internals/architecture.md
      - docs/internals/adding-a-sink.md
      - docs/internals/dependencies.md
      - docs/internals/stored-formats.md
  - Design notes:
      - Overview: docs/internals/design/README.md
      - docs/internals/design/program.md
      - docs/internals/design/sources.md
      - docs/internals/design/delivery.md
      - docs/internals/design/kafka.md
      - docs/internals/design/checkpoints.md
      - docs/internals/design/receipts.md
      - docs/internals/design/catalog.md
      - docs/internals/design/debezium.md
      - docs/internals/design/testing.md

name: Bug report
description: Something in holdfast does not work as documented.
body:
  - type: markdown
    attributes:
      value: Don't report a vulnerability here. Follow `SECURITY.md`, which the **Security** tab shows.
  - type: input
    id: version
    attributes:
      label: Versions
      description: holdfast, Node.js and the operating system.
    validations:
      required: true
  - type: textarea
    id: setup
    attributes:
      label: Setup
      description: The options that you pass, without secrets, and how many processes run where.
  - type: textarea
    id: problem
    attributes:
      label: What happened
      description: What you did, what you expected, and what you got.
    validations:
      required: true
  - type: textarea
    id: status
    attributes:
      label: Status
      description: For a cluster, the output of `npx holdfast status --peer HOST:PORT`.
      render: text
  - type: textarea
    id: debug
    attributes:
      label: Debug output
      description: >-
        For a cluster or a shared directory, start each process with `NODE_DEBUG=holdfast`, and paste its `HOLDFAST` lines from stderr.
        They contain names, addresses and paths, but no keys, values or secrets.
      render: text

name: Bug report
description: Report something that does not work as documented.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: |
        This report is public, so remove passwords and private host names from what you paste. To report a vulnerability, use "Report a vulnerability" on the Security tab instead.
  - type: textarea
    id: problem
    attributes:
      label: What happened, and what did you expect?
      description: Include the command line or the Go code, and the steps that reproduce the problem.
    validations:
      required: true
  - type: textarea
    id: version
    attributes:
      label: Version
      description: Paste the output of `leader version`. If you use the Go library, paste the output of `go list -m all | grep example.com/leaderelection`.
      render: text
    validations:
      required: true
  - type: input
    id: environment
    attributes:
      label: Store and platform
      placeholder: Redis 7.4 with Sentinel, Linux, Kubernetes 1.34
    validations:
      required: true
  - type: textarea
    id: doctor
    attributes:
      label: Output of leader doctor
      description: Run `leader doctor --store URL --key NAME`. It also works for elections of the Go library, and it does not modify your election.
      render: text
  - type: textarea
    id: logs
    attributes:
      label: Logs
      description: Paste the logs of the instances involved. If the wrong instance was the leader, add the output of `leader history --store URL --key NAME`.
      render: text

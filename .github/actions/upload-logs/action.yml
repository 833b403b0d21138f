name: Upload the servers' logs
description: Uploads the logs that failed tests have kept in their artifacts.
runs:
  using: composite
  steps:
    # Some jobs run the tests as root, whose artifacts only root can read.
    - shell: bash
      run: |
        if [ "$(id -u)" -ne 0 ]; then
          sudo find . -name _artifacts -type d -prune -exec chown -R "$(id -u)" {} +
        fi
    - uses: actions/upload-artifact@v4
      with:
        name: logs-${{ github.job }}-${{ strategy.job-index }}-${{ github.run_attempt }}
        path: "**/_artifacts/"
        if-no-files-found: ignore

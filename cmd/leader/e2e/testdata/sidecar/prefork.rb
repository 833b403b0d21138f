# A server that leaves the election before it forks, and whose worker joins the election again.
require_relative "lead"

$stdout.sync = true
Sidecar.start
Sidecar.stop
fork do
  Sidecar.start
  loop do
    Sidecar.if_leading { |term| puts "working in term #{term}", "done in term #{term}" }
    sleep 0.1
  end
end
Process.wait

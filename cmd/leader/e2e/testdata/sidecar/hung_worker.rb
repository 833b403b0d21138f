# A server whose forked worker exits during a hung job, and prints how long its exit took.
require_relative "lead"

exit_started = nil
at_exit do # first, so that it runs after the client's handlers
  printf("%fs\n", Process.clock_gettime(Process::CLOCK_MONOTONIC) - exit_started) if exit_started
end

Sidecar.start
Sidecar.stop
fork do
  Sidecar.start
  hanging = Queue.new
  Thread.new do
    loop do
      Sidecar.if_leading do
        hanging.close
        sleep 3600
      end
      sleep 0.01
    end
  end
  hanging.pop
  exit_started = Process.clock_gettime(Process::CLOCK_MONOTONIC)
end
Process.wait

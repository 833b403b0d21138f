# An application that embeds the client. Two threads call if_leading, as a scheduler's would.
require "fileutils"
require_relative "lead"

def step(term)
  puts "working in term #{term}"
  sleep 0.1
  puts "done in term #{term}"
end

$stdout.sync = true
trap("TERM") { exit }
trap("USR2") { puts "stop returned #{Sidecar.stop}" }
Sidecar.start
Thread.new do
  loop do
    Sidecar.if_leading { FileUtils.rm_f(ENV["WORK"] + ".message") }
    sleep 0.05
  end
end
Thread.new do
  failed = false
  loop do
    Sidecar.if_leading { |term| failed ? step(term) : raise(ArgumentError, "the job failed") }
    sleep 0.01
  rescue ArgumentError
    puts "caught the job's error"
    failed = true
  end
end
$stdin.each_line do # each line asks for a child
  child = fork do
    Sidecar.if_leading { |term| step(term) }
    abort "the child could call if_leading"
  rescue RuntimeError
    Sidecar.stop ? exit : abort("stop waited for the parent's jobs")
  end
  puts "child exited with #{Process.wait2(child).last.to_i}"
end

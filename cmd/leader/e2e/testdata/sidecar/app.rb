# An application that embeds the client. serve_promises_linux_test.go lists its commands.
require_relative "lead"

def step(term)
  puts "working in term #{term}"
  sleep 0.1
  puts "done in term #{term}"
end

def work
  failed = false
  loop do
    Sidecar.if_leading { |term| failed ? step(term) : raise(ArgumentError, "the job failed") }
    sleep 0.01
  rescue ArgumentError
    puts "caught the job's error"
    failed = true
  end
end

def start
  Sidecar.start
  @working ||= Thread.new { work }
  puts "started"
end

def probe
  puts "leading #{Sidecar.if_leading { nil }}"
rescue RuntimeError
  puts "leading unknown"
end

def keep_starting
  loop do
    Sidecar.start
    probe
    sleep 0.05
  end
end

def fork_child
  child = fork do
    Sidecar.if_leading { |term| step(term) }
    abort "the child could call if_leading"
  rescue RuntimeError
    Sidecar.stop ? exit : abort("stop waited for the parent's jobs")
  end
  puts "child exited with #{Process.wait2(child).last.to_i}"
end

$stdout.sync = true
trap("TERM") { exit }
trap("USR2") { puts "stop returned #{Sidecar.stop}" } # a signal handler cannot take a lock
start unless ENV["UNSTARTED"]
Thread.new do
  $stdin.each_line(chomp: true) do |command|
    case command
    when "start" then start
    when "stop" then Process.kill("USR2", Process.pid)
    when "probe" then probe
    when "fork" then fork_child
    when "exit"
      Thread.new { keep_starting }
      Process.kill("TERM", Process.pid)
    end
  end
end.join

# Does work only while this instance is the leader.
# Run the sidecar next to it: leader serve --attended --key NAME
require "net/http"

$stdout.sync = true
lease = [] # on the leader: the term, and its deadline in Unix time and in uptime
working = Mutex.new

# Does one short step of the work. The term is a fencing token.
def step(term)
  puts "working in term #{term}"
  sleep 0.1
  puts "done in term #{term}"
end

Thread.new do
  sidecar = URI("http://#{ENV.fetch("SIDECAR", "127.0.0.1:4040")}/lead?pid=#{Process.pid}")
  loop do
    catch :stop do
      Net::HTTP.get_response(sidecar) do |response|
        response.read_body do |lines|
          word, *rest = lines.lines.last.split
          lease = word == "lead" ? rest : []
          working.synchronize { throw :stop } if word == "stop" # finish the current step, then disconnect
          warn "leader says: #{lines}" unless ["lead", "follow"].include?(word)
        end
      end
    end
  rescue SystemCallError, IOError, Timeout::Error => error
    warn "no sidecar: #{error.message}"
  ensure
    lease = []
    sleep 1
  end
end

loop do
  working.synchronize do
    term, till, till_uptime = lease
    step(term) if term && Time.now.to_f < till.to_f && File.read("/proc/uptime").to_f < till_uptime.to_f
  end
  sleep 0.01
end

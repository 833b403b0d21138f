<?php
// Does work only while this instance is the leader.
// Run the sidecar next to it: leader serve --attended --key NAME

// Does one short step of the work. The term is a fencing token.
function step($term) {
    echo "working in term $term\n";
    usleep(100_000);
    echo "done in term $term\n";
}

$sidecar = "http://" . (getenv("SIDECAR") ?: "127.0.0.1:4040") . "/lead?pid=" . getmypid();
for (;; sleep(1)) {
    $response = fopen($sidecar, "r", false, stream_context_create(["http" => ["ignore_errors" => true]]));
    if (!$response) continue; // PHP has already logged the error
    stream_set_blocking($response, false);
    $word = "";
    while ($word !== "stop" && !feof($response)) {
        if ($line = fgets($response)) { // read all pending lines; the latest one applies
            [$word, $term, $until, $until_uptime] = explode(" ", trim($line)) + ["", "", 0, 0];
            if (!in_array($word, ["follow", "lead", "stop"])) error_log("leader says: $line");
        } elseif ($word === "lead" && microtime(true) < $until && (float) file_get_contents("/proc/uptime") < $until_uptime) {
            step($term);
        } else {
            usleep(10_000);
        }
    }
    fclose($response); // disconnect, now that the work has stopped
}

# Virtual machines on a private network that form a floe cluster. See docs/start/install.md.
#
#   vagrant up                               three machines; set FLOE_NODES for another number
#   vagrant ssh n1 -c 'floe status'
#   floe status --addr 192.168.56.11:7480    from the host
#   vagrant destroy -f
#
# Needs Vagrant, libvirt or VirtualBox, and Go, on a Linux host. FLOE_BOX and FLOE_BOX_URL select another box,
# which needs systemd, dpkg and nft. If you set FLOE_NODES, set it for every command, including destroy.

require "digest"
require "fileutils"
require "json"
require "open3"
require "tmpdir"

NODES = Integer(ENV.fetch("FLOE_NODES", "3"))
NETWORK = "192.168.56.0/24"
FOLDER = File.join(__dir__, "out", "vagrant")
UPLOAD = File.join(FOLDER, "upload")
FLOE = File.join(FOLDER, "floe")
WAIT_SECONDS = 300

# Neither default box comes from a catalogue. Ubuntu hosts one for VirtualBox, and the one for libvirt is built here.
UBUNTU_BOX = "https://cloud-images.ubuntu.com/jammy/current/jammy-server-cloudimg-amd64-vagrant.box"
BUILT_BOX = File.join(FOLDER, "debian-12.box")

own_box, own_url = ENV.values_at("FLOE_BOX", "FLOE_BOX_URL").map { |text| text unless text.to_s.empty? }
# Vagrant keeps boxes by name, so each URL needs its own.
own_box ||= "floe-#{Digest::SHA256.hexdigest(own_url)[0, 12]}" if own_url

ips = (1..NODES).to_h { |i| ["n#{i}", "192.168.56.#{10 + i}"] }

# Vagrant checks that an upload's source exists, so a folder is uploaded and the package is built into it later.
FileUtils.mkdir_p(UPLOAD)

# Triggers run for each machine, with some providers in parallel. The result of once runs its block only the first time.
once = lambda do |&block|
  lock = Mutex.new
  done = false
  proc do |env|
    lock.synchronize do
      block.call(env) unless done
      done = true
    end
  end
end

build_package = once.call do
  Dir.mktmpdir(nil, FOLDER) do |dir|
    system(File.join(__dir__, "scripts", "package"), "--out", dir, out: File::NULL, exception: true)
    FileUtils.mv(Dir[File.join(dir, "*.deb")].first, File.join(UPLOAD, "floe.deb"))
    FileUtils.mv(File.join(dir, "floe"), FLOE)
  end
end

build_box = once.call do
  key = Vagrant.source_root.join("keys", "vagrant.pub").to_s
  system(File.join(__dir__, "scripts", "deploy", "vagrant-box"), BUILT_BOX, key, exception: true)
end

# Runs floe on the host, without the user's FLOE_ settings, and returns its output and whether it succeeded.
floe = lambda do |name, *args|
  out, err, status = Open3.capture3(FLOE, *args, "--addr", "#{ips[name]}:7480", unsetenv_others: true)
  status.success? ? [out, true] : [out + err, false]
end

# Reports whether a node is ready and sees every node as a working voter.
settled = lambda do |name|
  out, ok = floe.call(name, "status", "--json")
  next false unless ok && floe.call(name, "ready").last

  voters = JSON.parse(out)["members"].to_a.select { |m| m["voter"] && %w[leader follower].include?(m["role"]) }
  (ips.keys - voters.map { |m| m["id"] }).empty?
end

await_cluster = lambda do |env|
  running = env.active_machines.filter_map do |name, provider|
    name.to_s if ips.key?(name.to_s) && env.machine(name, provider).state.id == :running
  end
  next if running.empty?

  complete = true
  if running.size < NODES
    env.ui.warn("==> Not waiting for the cluster. Not running: #{(ips.keys - running).join(', ')}")
  else
    env.ui.info("==> Waiting until every node votes...")
    deadline = Time.now + WAIT_SECONDS
    sleep 1 until (complete = running.all?(&settled)) || Time.now > deadline
  end
  env.ui.info(floe.call(running.min, "status").first.chomp)
  abort "Not every node votes after #{WAIT_SECONDS} s. See `sudo journalctl -u floe` on the machines." unless complete
end

# A machine's trigger cannot wait for the cluster, because some providers start the next machine only after it. Triggers
# for a whole command are experimental in Vagrant 2.3, so the wait runs when Vagrant exits without an error.
await_cluster_at_exit = once.call do |env|
  at_exit { await_cluster.call(env) if $!.nil? || ($!.is_a?(SystemExit) && $!.success?) }
end

Vagrant.configure("2") do |config|
  if own_box
    config.vm.box = own_box
    config.vm.box_url = own_url
  else
    config.vm.box = "floe-ubuntu-22.04"
    config.vm.box_url = UBUNTU_BOX
    config.vm.provider :virtualbox # Vagrant prefers the first provider that is named here and installed
    config.vm.provider :libvirt do |_, override|
      override.vm.box = "floe-debian-12"
      override.vm.box_url = BUILT_BOX
    end
    config.trigger.before :up do |trigger|
      trigger.name = "Build the box if it is missing"
      trigger.ruby do |_, machine|
        build_box.call if machine.provider_name == :libvirt && machine.id.nil? && machine.box.nil?
      end
    end
  end
  config.vm.synced_folder ".", "/vagrant", disabled: true

  config.trigger.before :up, :provision, :reload do |trigger|
    trigger.name = "Build the floe package"
    trigger.ruby do |env|
      next if ARGV.include?("--no-provision")

      build_package.call
      await_cluster_at_exit.call(env)
    end
  end

  ips.each do |name, ip|
    config.vm.define name do |node|
      node.vm.hostname = name
      node.vm.network "private_network", ip: ip
      node.vm.provision "file", source: UPLOAD, destination: "/tmp/floe"
      options = ["--id", name, "--ip", ip, "--network", NETWORK, "--deb", "/tmp/floe/floe.deb"]
      options += ["--join", ips.values.map { |peer| "#{peer}:7400" }.join(","), "--expect", NODES.to_s] if NODES > 1
      node.vm.provision "shell", path: "scripts/provision", args: options
    end
  end
end

# Virtual machines on a private network that form a floe cluster by themselves:
#
#   vagrant up                     three of them; FLOE_NODES=5 vagrant up: five
#   vagrant ssh n1 -c 'floe status'
#   floe status --addr 192.168.56.11:7480          from the host
#   vagrant destroy -f
#
# Needs Vagrant, a provider for the box (VirtualBox, libvirt) and Go on a Linux host.
#
# Not run so far: virtual machines, with any provider. Tested: this file with `vagrant validate`, and scripts/provision in a
# container that boots systemd.

require "fileutils"
require "tmpdir"

NODES = Integer(ENV.fetch("FLOE_NODES", "3"))
NETWORK = "192.168.56.0/24"
FOLDER = File.join(__dir__, "out", "vagrant")

# Vagrant checks that an upload's source exists, so the folder is uploaded and the package is built into it later.
FileUtils.mkdir_p(FOLDER)

# Triggers run for each machine, with some providers in parallel. One build serves all.
lock = Mutex.new
built = false
build_package = proc do
  lock.synchronize do
    next if built

    Dir.mktmpdir do |dir|
      system(File.join(__dir__, "scripts", "package"), "--out", dir, out: File::NULL, exception: true)
      FileUtils.cp(Dir[File.join(dir, "*.deb")].first, File.join(FOLDER, "floe.deb"))
    end
    built = true
  end
end

ip = ->(i) { "192.168.56.#{10 + i}" }
join = (1..NODES).map { |i| "#{ip.(i)}:7400" }.join(",")

Vagrant.configure("2") do |config|
  config.vm.box = "debian/bookworm64"
  config.vm.synced_folder ".", "/vagrant", disabled: true

  config.trigger.before :up, :provision, :reload do |trigger|
    trigger.name = "Build the floe package"
    trigger.ruby(&build_package)
  end

  (1..NODES).each do |i|
    config.vm.define "n#{i}" do |node|
      node.vm.hostname = "n#{i}"
      node.vm.network "private_network", ip: ip.(i)
      node.vm.provision "file", source: FOLDER, destination: "/tmp/floe"
      options = ["--id", "n#{i}", "--ip", ip.(i), "--network", NETWORK, "--deb", "/tmp/floe/floe.deb"]
      options += ["--join", join, "--expect", NODES.to_s] if NODES > 1
      node.vm.provision "shell", path: "scripts/provision", args: options
    end
  end
end

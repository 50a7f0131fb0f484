# Answers one request in a transaction: with_stomp.rb HOST PORT DESTINATION
require "stomp"

host, port, destination = ARGV
headers = { "accept-version" => "1.2", "host" => host }
connection = Stomp::Connection.new(hosts: [{ host: host, port: port.to_i }], reliable: false, connect_headers: headers)
connection.subscribe(destination, id: "1", ack: "client")
request = connection.receive
reply = "#{request.body.force_encoding('UTF-8')} in #{request.headers['region']}"
connection.begin("work")
connection.publish(request.headers["reply-to"], reply, transaction: "work", suppress_content_length: true)
connection.ack(request.headers["ack"], transaction: "work")
connection.commit("work")
connection.disconnect(receipt: "bye")

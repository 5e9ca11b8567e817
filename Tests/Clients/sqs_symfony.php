<?php
// Sends and handles messages with the SQS transport of Symfony Messenger 5.4. The argument is the transport's DSN.

use Symfony\Component\Messenger\Bridge\AmazonSqs\Transport\AmazonSqsTransportFactory;
use Symfony\Component\Messenger\Envelope;
use Symfony\Component\Messenger\Handler\HandlersLocator;
use Symfony\Component\Messenger\MessageBus;
use Symfony\Component\Messenger\Middleware\HandleMessageMiddleware;
use Symfony\Component\Messenger\Stamp\DelayStamp;
use Symfony\Component\Messenger\Transport\Serialization\PhpSerializer;
use Symfony\Component\Messenger\Worker;

require 'Symfony/Component/HttpClient/autoload.php';
require 'Symfony/Component/Messenger/Bridge/AmazonSqs/autoload.php';

class Mail
{
    public function __construct(public string $to)
    {
    }
}

// Adds the headers of Symfony's JSON serializer. Those with a backslash travel together in one attribute.
class SerializerWithHeaders extends PhpSerializer
{
    private const HEADERS = ['X-Message-Stamp-App\\Stamp' => '[{"a":"é"}]', 'Content-Type' => 'application/json'];

    public function encode(Envelope $envelope): array
    {
        return parent::encode($envelope) + ['headers' => self::HEADERS];
    }

    public function decode(array $encodedEnvelope): Envelope
    {
        expect($encodedEnvelope['headers'], self::HEADERS);
        return parent::decode($encodedEnvelope);
    }
}

function expect($found, $wanted): void
{
    if ($found != $wanted) {
        fwrite(STDERR, sprintf("expected %s, found %s\n", json_encode($wanted), json_encode($found)));
        exit(1);
    }
}

$transport = (new AmazonSqsTransportFactory())->createTransport($argv[1], [], new SerializerWithHeaders());
$addresses = array_map(fn ($number) => "zoë+$number@example.com", range(1, 30));
foreach ($addresses as $address) {
    $transport->send(new Envelope(new Mail($address)));
}
expect($transport->getMessageCount(), 30);
$transport->send(new Envelope(new Mail('late@example.com'), [new DelayStamp(1000)]));

$handled = [];
$handler = function (Mail $mail) use (&$handled, &$worker) {
    $handled[] = $mail->to;
    if (count($handled) === 31) {
        $worker->stop();
    }
};
$bus = new MessageBus([new HandleMessageMiddleware(new HandlersLocator([Mail::class => [$handler]]))]);
$worker = new Worker(['sqs' => $transport], $bus);
$worker->run(['sleep' => 0]);
expect($handled, [...$addresses, 'late@example.com']);

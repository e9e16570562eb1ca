namespace Trireme.Chaos.Faults.Situations;

/// <summary>An S3 service sends the headers of a response, and never the rest of its body.</summary>
internal sealed class StalledS3(SituationContext context)
{
    private const int TimeoutSeconds = 300;
    private const int TimedOut = 124; // the exit code of timeout(1)

    public Fault Fault =>
        new("s3-stalled", "the S3 service for snapshots stalls in a response", InjectAsync) { Aim = Aim.AnyServer };

    private async Task InjectAsync(Strike strike, CancellationToken stop)
    {
        var machine = strike.Machines[0];
        var response = "HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\n<ListBucketResult>"u8.ToArray();
        var listener = new StallingListener(context, strike, response);
        var list = context.Command(
            machine,
            "snapshot",
            "ls",
            "--from",
            $"s3://chaos/?endpoint=http://{listener.Address}"
        );

        // An empty environment keeps the user's proxy and keys out of it.
        string[] environment =
        [
            "env",
            "-i",
            "AWS_ACCESS_KEY_ID=chaos",
            "AWS_SECRET_ACCESS_KEY=chaos",
            "AWS_SESSION_TOKEN=chaos",
        ];
        var start = context.Time.GetTimestamp();
        var (exitCode, output) = await context
            .Lab.Machine(machine)
            .TryRunAsync(["timeout", $"{TimeoutSeconds}", .. environment, .. list], stop);
        if (!listener.WasCalled)
        {
            throw new FaultMissedException($"the S3 service was not called: {output}");
        }

        strike.Note($"exit code {exitCode} after {context.Time.GetElapsedTime(start).TotalSeconds:0} s: {output}");
        strike.Checks.Require(
            exitCode is not (0 or TimedOut),
            $"'trireme snapshot list' fails within {TimeoutSeconds} s"
        );
    }
}

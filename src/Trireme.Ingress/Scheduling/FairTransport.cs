using System.IO.Pipelines;

namespace Trireme.Ingress.Scheduling;

/// <summary>Keeps one client from occupying a polling thread.</summary>
/// <remarks>
/// A transfer between two fast peers never waits, so it would keep its thread until it ends. This moves it to the
/// thread pool after about 256 KiB, where it stays until it has to wait.
/// </remarks>
internal sealed class FairTransport : IDuplexPipe
{
    private const int TurnBytes = 256 << 10;

    // What Kestrel receives at a time. A smaller flush counts as much.
    private const int OperationBytes = 4 << 10;

    public FairTransport(IDuplexPipe transport) =>
        (Input, Output) = (new Reader(transport.Input, this), new Writer(transport.Output));

    public PipeReader Input { get; }

    public PipeWriter Output { get; }

    /// <summary>While it is set, every read continues on the thread pool, because signatures take milliseconds.</summary>
    public bool IsHandshaking { get; set; }

    private static ValueTask<T> ChargeAsync<T>(ValueTask<T> operation, ref long used)
    {
        used += OperationBytes;
        if (used < TurnBytes)
        {
            return operation;
        }

        used = 0;
        return PollingThreads.LeaveAfterAsync(operation);
    }

    private sealed class Reader(PipeReader inner, FairTransport transport) : PipeReader
    {
        private long _used;

        public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default) =>
            transport.IsHandshaking
                ? PollingThreads.LeaveAfterAsync(inner.ReadAsync(cancellationToken))
                : ChargeAsync(inner.ReadAsync(cancellationToken), ref _used);

        public override bool TryRead(out ReadResult result) => inner.TryRead(out result);

        public override void AdvanceTo(SequencePosition consumed) => inner.AdvanceTo(consumed);

        public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) =>
            inner.AdvanceTo(consumed, examined);

        public override void CancelPendingRead() => inner.CancelPendingRead();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);
    }

    private sealed class Writer(PipeWriter inner) : PipeWriter
    {
        private long _used;

        public override bool CanGetUnflushedBytes => inner.CanGetUnflushedBytes;

        public override long UnflushedBytes => inner.UnflushedBytes;

        public override ValueTask<FlushResult> FlushAsync(CancellationToken cancellationToken = default) =>
            ChargeAsync(inner.FlushAsync(cancellationToken), ref _used);

        public override ValueTask<FlushResult> WriteAsync(
            ReadOnlyMemory<byte> source,
            CancellationToken cancellationToken = default
        )
        {
            _used += source.Length;
            return ChargeAsync(inner.WriteAsync(source, cancellationToken), ref _used);
        }

        public override void Advance(int bytes)
        {
            _used += bytes;
            inner.Advance(bytes);
        }

        public override Memory<byte> GetMemory(int sizeHint = 0) => inner.GetMemory(sizeHint);

        public override Span<byte> GetSpan(int sizeHint = 0) => inner.GetSpan(sizeHint);

        public override void CancelPendingFlush() => inner.CancelPendingFlush();

        public override void Complete(Exception? exception = null) => inner.Complete(exception);
    }
}

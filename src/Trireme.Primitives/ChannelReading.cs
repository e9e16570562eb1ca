using System.Threading.Channels;

namespace Trireme.Primitives;

public static class ChannelReading
{
    /// <summary>Reads the next item, and loses none when it is cancelled.</summary>
    /// <remarks>
    /// In .NET 10, a <c>ReadAsync</c> whose token is cancelled while the call begins can still be handed the next item.
    /// So the read gets a token that is only connected afterwards. <c>WaitToReadAsync</c> would wake every reader.
    /// </remarks>
    /// <exception cref="ChannelClosedException">The channel is complete and empty.</exception>
    public static async ValueTask<T> TakeAsync<T>(this ChannelReader<T> reader, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        if (reader.TryRead(out var item))
        {
            return item;
        }

        using var stop = new CancellationTokenSource();
#pragma warning disable RS0030 // The one place.
        var read = reader.ReadAsync(stop.Token);
#pragma warning restore RS0030
        using var link = cancellationToken.UnsafeRegister(static own => ((CancellationTokenSource)own!).Cancel(), stop);
        return await read;
    }
}
